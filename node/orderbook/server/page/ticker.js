// Last prices and figures of 24 hours: of the chosen pair, and of all pairs in the search.

import { inCommon, Increment } from "./decimals.js";
import { byId, cells, element, mark, Rows, write } from "./elements.js";
import { change, since, wayOf } from "./words.js";

const ARROWS = { up: " ↑", down: " ↓", "": "" };
const MOST_ROWS = 200;

export function drawLastPrice({ trades, common: { tick }, pair, live }) {
  const price = trades.last === null ? null : tick.show(trades.last);
  write(byId("last"), price ?? "–");
  write(byId("middle-last"), price === null ? "" : price + ARROWS[trades.way]);
  for (const id of ["last", "middle-last"]) mark(byId(id), "way", trades.way);
  const title = price === null ? "Order book" : `${live ? "" : "Not live: "}${price} ${pair.pair}`;
  if (document.title !== title) document.title = title;
}

/** `stored` are the history's figures of 24 hours. Without them, the labels say which time the known trades cover. */
export function drawStatistics(market, stored) {
  const { trades, common: { tick, lot }, base, quote, now } = market;
  const day = trades.statistics(now, stored && inCommon(stored, market));
  const last = trades.last ?? day.close;
  const figures = {
    Change: () => change(day.open, last),
    High: () => tick.show(day.high),
    Low: () => tick.show(day.low),
    Volume: () => `${lot.show(day.quantity)} ${base}`,
    Turnover: () => `${tick.worth(BigInt(day.value), lot)} ${quote}`,
  };
  for (const [name, text] of Object.entries(figures)) {
    const node = byId(name.toLowerCase());
    write(node.previousElementSibling, day.since ? `${name} ${since(day.since)}` : `24h ${name.toLowerCase()}`);
    write(node, day.open === undefined ? "–" : text());
  }
  mark(byId("change"), "way", wayOf(day.open, last));
}

const plain = (text) => text.toUpperCase().replace(/[\s/_-]/g, ""); // "ethusd" finds ETH/USDC

/** The dialog that lists the pairs. Each is a link, because the address names the pair. */
export class PairSearch {
  /** `redraw()` calls `draw`. */
  constructor(redraw) {
    this.dialog = byId("search");
    this.field = byId("search-text");
    const body = byId("pairs").tBodies[0];
    this.rows = new Rows(body, makeRow, showRow);
    byId("pair").addEventListener("click", () => {
      this.field.value = "";
      this.dialog.showModal();
      redraw();
    });
    this.field.addEventListener("input", redraw);
    body.addEventListener("click", () => this.dialog.close());
    this.dialog.addEventListener("keydown", (event) => {
      const stops = [this.field, ...body.querySelectorAll("tr:not([hidden]) a")];
      const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
      if (step !== undefined) stops[stops.indexOf(event.target) + step]?.focus();
      else if (event.key === "Enter" && event.target === this.field) stops[1]?.click();
      else return;
      event.preventDefault();
    });
  }

  /** `pairs` are the units of all pairs. `statistics` maps their names to figures; it is null without a history. */
  draw(pairs, statistics) {
    if (!this.dialog.open) return;
    const position = ({ pair }) => plain(pair.pair).indexOf(plain(this.field.value));
    const found = pairs.filter((units) => position(units) >= 0 && !units.pair.delisted).sort((one, other) => position(one) - position(other));
    this.rows.draw(found.slice(0, MOST_ROWS).map((units) => ({ ...units, day: statistics?.get(units.pair.pair) })));
    mark(this.dialog, "history", String(statistics !== null));
    write(byId("pairs-note"), found.length === 0 ? "No pair matches." : found.length > MOST_ROWS ? "Type to find more pairs." : "");
  }
}

function makeRow() {
  const row = { ...cells(["name", "last", "change", "value"]), link: element("a") };
  row.name.append(row.link);
  return row;
}

function showRow(row, { pair, day, ...present }) {
  const { tick, lot } = day ? { tick: new Increment(day.tick), lot: new Increment(day.lot) } : present;
  const last = day?.close ?? pair.last_price;
  row.link.href = `#${pair.pair}`;
  write(row.link, pair.halted ? `${pair.pair} (halted)` : pair.pair);
  write(row.last, last ? tick.show(last) : "–");
  write(row.change, day ? change(day.open, last) : "–");
  mark(row.change, "way", wayOf(day?.open, last));
  write(row.value, day ? tick.worth(BigInt(day.value), lot) : "–");
}
