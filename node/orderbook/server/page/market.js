// Follows the public market data.

import { Book } from "./book.js";
import { amount, inCommon, unitsFor, unitsOf } from "./decimals.js";
import { Feed } from "./feed.js";
import { Poller } from "./pacing.js";
import { Candles, DAY_MS, MOST_CANDLES, Trades } from "./trades.js";

const PAIRS_EVERY_MS = 3000;
const FILLS = 1000, CANDLES = 500; // rows of an answer
const HISTORY_EVERY_MS = 5000; // until it has answered
const YOUNG_MINUTES = 15;

/** The pairs of the group, with their settings and their figures of 24 hours. */
export class Pairs {
  /** `mayAsk()` returns whether the nodes accept the token. `changed()` is called after each answer. */
  constructor(session, mayAsk, changed) {
    Object.assign(this, { session, changed });
    this.forget();
    this.pollers = [() => this.read(), () => this.readStatistics()].map((read) => new Poller(() => mayAsk() && read(), PAIRS_EVERY_MS));
  }

  forget() {
    this.known = false;
    this.units = new Map(); // name -> result of unitsOf
    this.halted = false; // whether all pairs are halted
    this.hasAccounts = false;
    this.statistics = null; // name -> figures; null without a history
  }

  wake() {
    for (const poller of this.pollers) poller.wake();
  }

  async read() {
    const { pairs, halted, accounts, decimals } = await this.session.get("/v1/pairs", { consistency: "weak" });
    Object.assign(this, { known: true, halted, hasAccounts: accounts === "spot", decimals });
    for (const pair of pairs) this.units.set(pair.pair, unitsOf(pair)); // a node that lags must not remove a new pair
    this.changed();
  }

  async readStatistics() {
    const answer = await this.session.history("statistics");
    const since = answer?.time_ms - answer?.start_ms < DAY_MS ? answer.start_ms : null; // the end of a gap
    this.statistics = answer && new Map(answer.statistics.map((day) => [day.pair, { ...day, since, index: answer.index }]));
    this.changed();
  }

  /** Return the units in which an order or a fill counts, or undefined if they were not read yet. */
  unitsFor(row) {
    return unitsFor(row, this.units.get(row.pair));
  }

  /** Return units of an asset in words: "1,250.5 USDC". */
  money(units, asset) {
    return `${amount(units, this.decimals[asset])} ${asset}`;
  }
}

/** The book, the trades and the candles of a pair. There is a new object for each pair, revision and token.
 *  The book counts in `tick` and `lot`, and trades and candles in the `common` ones. */
export class Market {
  /** `pair` is a pair from /v1/pairs. `interval` is that of the candles; null means a minute, or a second in a young
   *  market. `changed(what, fills)` is called with "book", "trades" or "live". */
  constructor(session, pair, interval, changed) {
    Object.assign(this, { session, interval, changed }, unitsOf(pair));
    this.book = new Book(pair.pair);
    this.revision = pair.revision; // of the levels in `book`
    this.trades = new Trades();
    this.candles = new Candles(interval ?? "1m", null, []);
    this.older = "none"; // candles of the history before the first one: "none", "some" or "wanted"
    this.ahead = null; // how far log time is ahead of this browser's clock, in ms; null: unknown
    this.history = new Poller(() => this.loadCandles(), HISTORY_EVERY_MS);
    const shared = { pair: pair.pair, changed: () => changed("live") };
    this.feeds = [
      new Feed(session, "book", { ...shared, begin: () => this.beginBook(), take: (frame) => this.takeLevels(frame) }),
      new Feed(session, "fills", { ...shared, begin: () => this.beginFills(), take: (frame) => this.takeFills(frame) }),
    ];
  }

  close() {
    for (const source of [...this.feeds, this.history]) source.close();
  }

  get live() {
    return this.book.known && this.feeds.every(({ live }) => live);
  }

  /** Return log time in ms since 1970, estimated between two events. */
  get now() {
    return Date.now() + (this.ahead ?? 0);
  }

  /** Return the price of the latest trade in the present ticks, or null if this revision has none. */
  get lastPrice() {
    const fill = this.trades.fills.at(-1);
    return fill && (fill.revision ?? 0) === this.pair.revision ? fill.price / Number(this.tick.countOf(this.common.tick)) : null;
  }

  /** Convert fills or candles. Those of a later revision are left out; the page replaces this market when it reads the pairs. */
  inCommon(records) {
    return records.flatMap((record) => inCommon(record, this) ?? []);
  }

  async beginBook() {
    this.book.known = false;
    return null;
  }

  takeLevels(frame) {
    this.revision = frame.revision ?? frame.revisions?.[this.pair.pair] ?? this.revision;
    if (this.revision === this.pair.revision) this.book.apply(frame);
    else this.book = new Book(this.pair.pair); // its levels would be shown and picked in the wrong ticks
    if (frame.time_ms !== undefined) this.heard(frame.time_ms);
    this.changed("book");
  }

  async beginFills() {
    const answer = await this.session.get("/v1/fills", { consistency: "weak", limit: FILLS, pair: this.pair.pair });
    this.trades.load(this.inCommon(answer.fills), !answer.more && answer.fills.length < this.pair.fills_kept);
    this.useInterval(this.interval);
    this.changed("trades", answer.fills);
    return [answer.index + 1, 0];
  }

  takeFills(frame) {
    for (const fill of this.inCommon(frame.events)) {
      this.trades.add(fill);
      this.candles.add(fill);
    }
    this.heard(frame.time_ms);
    this.changed("trades", frame.events);
  }

  heard(logTime) {
    this.ahead = Math.max(this.ahead ?? -Infinity, logTime - Date.now()); // delayed frames make the difference smaller
  }

  /** Build the candles from the known trades, until the history answers. */
  useInterval(interval) {
    this.interval = interval;
    this.candles = new Candles(interval ?? "1m", null, this.trades.fills);
    this.older = "none";
    this.history.wake();
    this.changed("trades");
  }

  requestOlderCandles() {
    if (this.older !== "some" || this.candles.list.length >= MOST_CANDLES) return;
    this.older = "wanted";
    this.history.wake();
  }

  async loadCandles() {
    const { candles } = this;
    if (!this.trades.known || (candles.isStored && this.older !== "wanted")) return;
    const range = candles.isStored ? { end_ms: candles.list[0].start_ms - 1 } : {};
    const stored = await this.session.history("candles", { pair: this.pair.pair, interval: candles.interval, limit: CANDLES, ...range });
    if (candles !== this.candles) return;
    if (stored !== null) {
      stored.candles = this.inCommon(stored.candles);
      if (candles.isStored) candles.prepend(stored.candles);
      else this.candles = new Candles(candles.interval, stored, this.trades.fills);
      this.older = stored.candles.length < CANDLES ? "none" : "some";
      this.changed("trades");
    }
    const age = this.now - (this.candles.list[0]?.start_ms ?? Infinity);
    if (this.interval === null && age < YOUNG_MINUTES * 60_000) this.useInterval("1s");
  }
}

/** The data before the first market is followed, and without a token. */
export const NO_MARKET = {
  ...unitsOf({ pair: "", tick: "1", lot: "1" }),
  book: new Book(""),
  trades: new Trades(),
  candles: new Candles("1m", null, []),
  lastPrice: null,
  live: false,
  now: 0,
  close() {},
  useInterval() {},
  requestOlderCandles() {},
};
