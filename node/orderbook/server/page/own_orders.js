// The orders and fills of one trader. Without I/O.

const FILLS_KEPT = 1000;

export class OwnOrders {
  constructor() {
    this.known = false; // whether `load` was called
    this.open = []; // as in /v1/orders, with waiting stops
    this.finished = []; // the latest ones
    this.byId = new Map();
  }

  /** Replace the orders. `finished` was read after `open`, so an order may be in both. Return [before, now] for each order
   *  that was open and has a new status. */
  load(open, finished) {
    const before = this.open;
    const ended = new Set(finished.map(keyOf));
    this.known = true;
    this.finished = finished;
    this.open = open.filter((order) => !ended.has(keyOf(order)));
    this.byId = new Map([...finished].reverse().concat(this.open).map((order) => [order.id, order]));
    return before.map((order) => [order, this.find(order.id) ?? order]).filter(([was, is]) => was.status !== is.status);
  }

  /** Return an open order, or one that finished recently. */
  find(id) {
    return this.byId.get(id);
  }

  /** Return the open orders of a pair, or of all pairs for null. */
  of(pair) {
    return this.open.filter((order) => pair === null || order.pair === pair);
  }

  /** Return the finished orders together with those `stored` in the history, newest first. */
  finishedWith(stored) {
    const orders = new Map([...stored, ...this.finished].map((order) => [keyOf(order), order]));
    return [...orders.values()].sort((one, other) => other.created_ms - one.created_ms || other.id - one.id);
  }
}

/** A client may use the id of a finished order again. */
const keyOf = (order) => `${order.id} ${order.created_ms}`;

/** A row is a fill with the trader's `side` and `fee`, which is null if it is unknown. A self-trade has two rows. */
export class OwnFills {
  constructor(trader) {
    this.trader = trader;
    this.rows = new Map(); // sequence and side -> row
  }

  /** Add the trader's fills among `events`, with the fees of the reports among them. Return their rows. */
  add(events) {
    const entries = this.entries(events);
    for (const [key, row] of entries) if (row.fee !== null || !this.rows.has(key)) this.rows.set(key, row);
    if (this.rows.size > 2 * FILLS_KEPT) this.rows = new Map([...this.rows].sort(newestFirst).slice(0, FILLS_KEPT));
    return entries.map(([, row]) => row);
  }

  /** Return the rows together with those of the fills `stored` in the history, newest first. */
  with(stored) {
    return [...new Map([...this.rows, ...this.entries(stored)])].sort(newestFirst).map(([, row]) => row);
  }

  entries(events) {
    const reports = events.filter(({ execution }) => execution === "trade");
    const fees = new Map(reports.map((report) => [`${report.order_id} ${report.trade_id}`, report.last_fee]));
    return events.flatMap((fill) => {
      const fee = (side) => fill[`${side}_fee`] ?? fees.get(`${fill[`${side}_order_id`]} ${fill.trade_id}`) ?? null;
      const sides = ["bid", "ask"].filter((side) => fill[`${side}_trader`] === this.trader);
      return sides.map((side) => [`${fill.sequence} ${side}`, { ...fill, side, fee: fee(side) }]);
    });
  }
}

const newestFirst = ([, one], [, other]) => other.sequence[0] - one.sequence[0] || other.sequence[1] - one.sequence[1];
