// The table of the order book: asks above bids. Each side scrolls away from the middle, and gets more rows when it does. The
// bars show cumulative quantities, and changed levels light up briefly.

import { groupOf } from "./book.js";
import { byId, element, mark, write } from "./elements.js";

const TINTED_MS = 400;
const SPARE_ROWS = 8; // beyond the visible ones
const MOST_ROWS = 500; // of a side
const STEPS = [1, 5, 10, 50, 100, 1000, 10_000]; // ticks in a row

export class BookTable {
  /** `onPick(price)` is called with the price, in ticks, of a level that was chosen. `redraw()` requests a call of `draw`. */
  constructor(onPick, redraw) {
    this.table = byId("book");
    this.grouping = byId("grouping");
    this.rows = { bid: [], ask: [] }; // best first
    this.visible = { bid: 1, ask: 1 }; // rows from the middle to the last visible one
    for (const side of ["bid", "ask"]) {
      const body = byId(`${side}s`);
      const measure = () => {
        const fitting = Math.floor(body.clientHeight / parseInt(getComputedStyle(body).getPropertyValue("--row")));
        if (!fitting) return; // hidden
        body.style.setProperty("--rows", fitting);
        this.visible[side] = Math.ceil(fitting * (1 + Math.abs(body.scrollTop) / body.clientHeight));
        redraw();
      };
      body.addEventListener("scroll", measure);
      new ResizeObserver(measure).observe(body);
    }
    const priceAt = (target) => this.order.find(({ node }) => node.contains(target))?.price;
    let pressed; // prices may move before the pointer is lifted
    this.table.addEventListener("pointerdown", ({ target }) => (pressed = priceAt(target)));
    this.table.addEventListener("click", ({ target, detail }) => {
      const price = detail === 0 ? priceAt(target) : pressed; // 0: by keyboard
      if (price !== undefined) onPick(price);
    });
    this.table.addEventListener("keydown", (event) => this.moveFocus(event));
    this.grouping.addEventListener("change", () => {
      this.reset();
      redraw();
    });
  }

  /** Return the rows that show a level, from top to bottom. */
  get order() {
    return [...this.rows.ask].reverse().concat(this.rows.bid).filter(({ price }) => price !== undefined);
  }

  reset() {
    this.before = { bid: new Map(), ask: new Map() }; // price -> {quantity, until}, as last drawn
    this.widest = { button: 0, quantity: 0, total: 0 }; // in characters
    byId("bids").scrollTop = byId("asks").scrollTop = 0;
  }

  /** Draw the book and mark the user's resting `orders`. Return whether it must be drawn again to end a highlight. */
  draw({ book, tick, lot }, orders, now) {
    if (this.book !== book) {
      this.book = book;
      this.grouping.replaceChildren(...STEPS.map((step) => element("option", { value: step }, tick.show(step))));
      this.reset();
    }
    const step = Number(this.grouping.value);
    const top = (side) => book[`${side}s`].top(Math.min(this.visible[side] + SPARE_ROWS, MOST_ROWS), step);
    const tops = { bid: top("bid"), ask: top("ask") };
    const most = Math.max(...["bid", "ask"].map((side) => Number(tops[side].slice(0, this.visible[side]).at(-1)?.total ?? 1)));
    const focused = this.order.find(({ button }) => button === document.activeElement); // a hidden row loses the focus
    let tinted = false;
    for (const [side, levels] of Object.entries(tops)) {
      const rows = this.rows[side];
      const own = new Set(orders.filter((order) => order.side === side).map(({ price }) => groupOf(side, price, step)));
      const changed = this.changedPrices(side, levels, now);
      while (rows.length < levels.length) rows.push(new Row(byId(`${side}s`)));
      rows.forEach((row, place) => row.draw(levels[place], { tick, lot, most, own, changed }));
      tinted ||= changed.size > 0;
    }
    this.fit();
    this.keepStop(focused);
    return tinted;
  }

  /** Return the prices of the levels that have just changed. A level that has only become visible does not count. */
  changedPrices(side, levels, now) {
    const before = this.before[side];
    const worst = [...before.keys()].at(-1);
    const after = levels.map(({ price, quantity }) => {
      const had = before.get(price);
      const changed = had === undefined ? this.book[`${side}s`].better(price, worst) : had.quantity !== quantity;
      return [price, { quantity, until: changed ? now + TINTED_MS : (had?.until ?? 0) }];
    });
    this.before[side] = new Map(after);
    return new Set(after.filter(([, { until }]) => now < until).map(([price]) => price));
  }

  /** Make each column as wide as its longest number so far, so that columns don't overlap or change their width often. */
  fit() {
    for (const [column, before] of Object.entries(this.widest)) {
      const widest = Math.max(before, "Quantity".length, ...this.order.map((row) => row[column].textContent.length));
      if (widest === before) continue;
      this.widest[column] = widest;
      this.table.style.setProperty(`--${column}`, widest);
    }
  }

  /** Keep exactly one price reachable with the tab key. If its level has gone, choose another one. */
  keepStop(focused) {
    const best = [this.rows.bid[0], this.rows.ask[0]].find((row) => row?.price !== undefined);
    if (best === undefined) return;
    if (this.stop?.price === undefined) this.setStop(best);
    if (focused !== undefined && focused.price === undefined) this.stop.button.focus();
  }

  setStop(row) {
    if (this.stop !== undefined) this.stop.button.tabIndex = -1;
    this.stop = row;
    row.button.tabIndex = 0;
  }

  /** Move the focus between prices with the arrow keys, Home and End. */
  moveFocus(event) {
    const { order } = this;
    const place = order.findIndex(({ button }) => button === event.target);
    const next = order[{ ArrowUp: place - 1, ArrowDown: place + 1, Home: 0, End: order.length - 1 }[event.key]];
    if (place < 0 || next === undefined) return;
    event.preventDefault();
    this.setStop(next);
    next.button.focus();
  }
}

class Row {
  constructor(body) {
    this.button = element("button", { type: "button", tabindex: "-1" });
    this.quantity = element("td");
    this.total = element("td");
    this.own = element("span", { class: "own-mark", role: "img", "aria-label": "own order" });
    this.node = element("tr", {}, element("td", {}, this.own, this.button), this.quantity, this.total);
    body.append(this.node);
  }

  draw(level, { tick, lot, most, own, changed }) {
    this.node.hidden = level === undefined;
    this.price = level?.price;
    if (level === undefined) return;
    write(this.button, tick.show(level.price));
    write(this.quantity, lot.show(level.quantity));
    write(this.total, lot.show(level.total));
    this.node.title = `${level.orders} ${level.orders === 1 ? "order" : "orders"}`;
    this.own.hidden = !own.has(level.price);
    mark(this.node, "changed", String(changed.has(level.price)));
    const share = Math.min(100, Math.round((100 * Number(level.total)) / most));
    if (this.share !== share) this.node.style.setProperty("--share", `${(this.share = share)}%`);
  }
}
