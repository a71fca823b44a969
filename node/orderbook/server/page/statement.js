// The tab with the user's statement, in the time zone of the browser, and the download of statements and reports.

import { separated } from "./decimals.js";
import { byId, element, labelledCells, moment, Rows, write, writeCells } from "./elements.js";
import { Poller } from "./pacing.js";
import { isOfNode } from "./session.js";
import { capitalised } from "./words.js";

const EVERY_MS = 5000;
const EVENTS = 100; // trades and transfers on the screen
const MORE = /(?<=\r\n)more,+"(day=[^"]*)"\r\n$/; // the last row of a page has the parameters of the next one
const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Save all pages of a "statement" or a "report" as a file. Throws ApiError, Unreachable. */
export async function downloadCsv(session, what, query) {
  const pages = [];
  for (let next = {}; next; ) {
    const path = `/v1/history/${what}?${new URLSearchParams({ ...query, ...next, format: "csv" })}`;
    const text = await session.ask(session.nodes.current, path, { asText: true });
    const more = MORE.exec(text);
    pages.push(text.replace(MORE, ""));
    next = more && Object.fromEntries(new URLSearchParams(more[1]));
  }
  const href = URL.createObjectURL(new Blob(pages, { type: "text/csv" }));
  element("a", { href, download: `${[what, ...new Set([query.day, query.last_day])].filter(Boolean).join("-")}.csv` }).click();
  URL.revokeObjectURL(href);
}

export class StatementPanel {
  constructor(session) {
    this.session = session;
    this.account = null; // while the tab is shown
    const rowsOf = (id, show) => new Rows(byId(id).tBodies[0], () => labelledCells(byId(id)), show);
    this.balances = rowsOf("statement", (row, { asset, ...amounts }) => writeCells(row, { asset, ...shown(amounts) }));
    this.lines = rowsOf("statement-lines", showLine);
    this.reader = new Poller(() => this.read(), EVERY_MS);
    const today = new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
    for (const input of [byId("statement-day"), byId("statement-last-day")]) {
      input.value = today;
      input.addEventListener("change", () => this.reader.wake());
    }
    byId("statement-csv").addEventListener("click", () => this.download());
  }

  get query() {
    return { day: byId("statement-day").value, last_day: byId("statement-last-day").value, zone: ZONE };
  }

  /** `missing` says why there is no data; it is null if there is. */
  draw(account, missing) {
    const wanted = missing || byId("statement-panel").hidden ? null : account;
    if (wanted === null || wanted !== this.account) this.show(null, missing ?? "Loading…");
    if (wanted === this.account) return;
    this.account = wanted;
    this.reader.wake();
  }

  async read() {
    const { account, session, query } = this;
    if (account === null) return;
    const path = `/v1/history/statement?${new URLSearchParams({ ...query, limit: EVENTS })}`;
    const answer = await session.ask(session.nodes.current, path).catch(failure);
    if (account !== this.account) return;
    if (typeof answer === "string") return this.show(null, answer);
    const sentences = [
      `days in ${answer.zone}`,
      `${answer.reconciled ? "reconciled" : "not reconciled"} with your balances at log index ${answer.index}`,
      ...answer.notes.map(({ message }) => message),
      ...answer.discounts.map(discountInWords),
      ...(answer.more ? [`these are the first ${EVENTS} trades and transfers; the download has all`] : []),
    ];
    this.show(answer, sentences.map((text) => `${capitalised(text)}.`).join(" "));
  }

  show(statement, note) {
    this.balances.draw(statement?.balances ?? []);
    this.lines.draw(statement?.lines ?? []);
    byId("statement-lines").hidden = !statement?.lines.length;
    byId("statement-csv").disabled = statement === null;
    write(byId("statement-note"), note);
  }

  async download() {
    write(byId("statement-progress"), "Downloading…");
    write(byId("statement-progress"), (await downloadCsv(this.session, "statement", this.query).catch(failure)) ?? "");
  }
}

function failure(error) {
  if (!isOfNode(error)) throw error;
  return error.code === "no_history" ? "This group has no history, and therefore no statements." : capitalised(error.message);
}

function discountInWords({ time, maker_bps: maker, taker_bps: taker }) {
  return `from ${moment(Date.parse(time))}: ${maker / 100} % off maker fees, ${taker / 100} % off taker fees`;
}

function shown(amounts) {
  return Object.fromEntries(Object.entries(amounts).map(([name, text]) => [name, text && text !== "0" ? separated(text) : "–"]));
}

function showLine(row, { time, type, asset, amount, fee, withdrawing, pair, price, reference, detail }) {
  const about = pair ? `${pair} at ${separated(price)}, trade ${reference}` : [reference, detail].filter(Boolean).join(": ");
  const texts = { time: moment(Date.parse(time)), type: capitalised(type.replace("_", " ")), asset, conditions: about };
  writeCells(row, { ...texts, ...shown({ amount, fee, withdrawing }) });
}
