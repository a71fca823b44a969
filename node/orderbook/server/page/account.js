// The data of the user in all pairs: orders, fills and balances. There is a new object for each token.
//
// Orders and balances are read again after each of the user's events, so the page does not repeat the rules of the book. The
// reads are strong: after a change of the node, a cancelled order must not appear again.

import { Feed } from "./feed.js";
import { OwnFills, OwnOrders } from "./own_orders.js";
import { Poller } from "./pacing.js";

const EVERY_MS = 5000; // trailing stops move without an event
export const FIRST_ROWS = 100, MOST_ROWS = 1000;

export class Account {
  /** `changed({orders, fills})` is called with the results of OwnOrders.load and OwnFills.add, where there are any. */
  constructor(session, name, hasBalances, changed) {
    Object.assign(this, nothing(name), { session, hasBalances, changed });
    this.wanted = null; // the query of the history that is on the screen
    this.reader = new Poller(() => this.read(), EVERY_MS);
    this.history = new Poller(() => this.readHistory(), EVERY_MS);
    this.feed = new Feed(session, "events", { trader: name, begin: () => this.begin(), take: (frame) => this.take(frame) });
  }

  close() {
    for (const source of [this.feed, this.reader, this.history]) source.close();
  }

  async begin() {
    const { fills, index } = await this.session.get("/v1/fills", { consistency: "weak", limit: MOST_ROWS });
    this.fills.add(fills);
    this.reader.wake();
    return [index + 1, 0];
  }

  take({ events }) {
    this.reader.wake();
    this.changed({ fills: this.fills.add(events) });
  }

  async read() {
    const open = await this.session.get("/v1/orders", { limit: MOST_ROWS });
    const later = { consistency: "weak", min_index: open.index };
    const [finished, money, { suspension }] = await Promise.all([
      this.session.get("/v1/finished_orders", { ...later, limit: FIRST_ROWS }),
      this.hasBalances ? this.session.get("/v1/balances", later) : null,
      this.session.get("/v1/configuration", { ...later, trader: this.name }),
    ]);
    this.balances = money?.balances ?? null;
    this.discount = money?.discount ?? null;
    this.suspension = suspension;
    this.hasMoreOrders = open.more;
    this.changed({ orders: this.orders.load(open.orders, finished.orders) });
  }

  /** Keep `stored` up to date for `wanted`: {list, pair, limit}, where `list` is "orders" or "fills". Stop with null. */
  followHistory(wanted) {
    if (JSON.stringify(wanted) === JSON.stringify(this.wanted)) return;
    this.wanted = wanted;
    this.history.wake();
  }

  async readHistory() {
    if (this.wanted === null) return;
    const { list, pair, limit } = this.wanted;
    const only = list === "orders" ? { finished: true } : { own: true };
    const answer = await this.session.history(list, { ...only, ...(pair && { pair }), limit });
    if (answer !== null) this.stored[list] = { rows: answer[list], more: answer.more };
    this.changed({});
  }

  /** Execute a command and return the node's answer, like Session.execute. */
  async execute(method, path, body, late) {
    const answer = await this.session.execute(method, path, body, late);
    this.reader.wake();
    return answer;
  }
}

/** Return the free units of an asset, or null if the account has no balances. */
export function freeOf({ balances }, asset) {
  return balances && BigInt(balances.find((balance) => balance.asset === asset)?.free ?? 0);
}

/** Return the rate that a new order pays as "maker" or "taker", in millionths. The book rounds it down too. */
export function feeRate({ discount }, pair, role) {
  return Math.floor((pair[`${role}_fee`] * (10_000 - (discount?.[`${role}_bps`] ?? 0))) / 10_000);
}

function nothing(name) {
  const stored = { orders: { rows: [], more: false }, fills: { rows: [], more: false } };
  return { name, orders: new OwnOrders(), fills: new OwnFills(name), balances: null, discount: null, suspension: null, hasMoreOrders: false, stored };
}

/** The data of a user who cannot trade. */
export const NO_ACCOUNT = { ...nothing(null), close() {}, followHistory() {} };
