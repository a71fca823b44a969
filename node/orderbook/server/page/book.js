// The book of a pair, built from the book feed: first a snapshot, then changes of price levels. Without I/O. Prices are in
// ticks (numbers), quantities in lots (BigInt, because totals can exceed 2^53).

/** A frame contradicts the known levels, so an earlier frame is missing. The feed must start again with a snapshot. */
export class Inconsistent extends Error {}

/** Return the multiple of `step` under which a price is shown. It is never better than the price. */
export function groupOf(side, price, step) {
  const rest = price % step;
  return side === "bid" || rest === 0 ? price - rest : price - rest + step;
}

export class Book {
  constructor(pair) {
    this.pair = pair;
    this.bids = new Side("bid");
    this.asks = new Side("ask");
    this.known = false; // whether the snapshot has arrived
    this.changes = 0; // number of changed levels
  }

  /** Apply a frame of the type "book" or "levels". Throws Inconsistent. */
  apply(frame) {
    if (frame.type === "book") {
      if (frame.pair !== this.pair) return;
      this.bids.load(frame.bids);
      this.asks.load(frame.asks);
      this.known = true;
    } else if (frame.type === "levels") {
      if (!this.known) throw new Inconsistent("a change arrived before the snapshot");
      for (const change of frame.changes) {
        if (change.pair === this.pair) this[change.side === "bid" ? "bids" : "asks"].add(change);
      }
      this.changes += frame.changes.length;
      const bid = this.bids.best, ask = this.asks.best;
      if (bid !== undefined && ask !== undefined && bid >= ask) throw new Inconsistent(`${bid} crosses ${ask}`);
    }
  }
}

/** The levels of one side. `prices` are sorted, best first. */
class Side {
  constructor(side) {
    this.side = side;
    this.prices = [];
    this.levels = new Map(); // price -> {quantity, orders}
    this.better = side === "bid" ? (price, other) => price > other : (price, other) => price < other;
  }

  get best() {
    return this.prices[0];
  }

  load(rows) {
    this.levels = new Map(rows.map(([price, quantity, orders]) => [price, { quantity: BigInt(quantity), orders }]));
    this.prices = [...this.levels.keys()];
  }

  add({ price, quantity, orders }) {
    const level = this.levels.get(price);
    const left = { quantity: (level?.quantity ?? 0n) + BigInt(quantity), orders: (level?.orders ?? 0) + orders };
    if (left.orders < 0 || left.quantity < 0n || (left.orders === 0) !== (left.quantity === 0n)) {
      throw new Inconsistent(`${left.orders} orders of ${left.quantity} at ${price}`);
    }
    if (left.orders > 0) {
      if (level === undefined) this.prices.splice(this.place(price), 0, price);
      this.levels.set(price, left);
    } else {
      this.prices.splice(this.place(price), 1);
      this.levels.delete(price);
    }
  }

  /** Return the best `depth` groups of `step` ticks as {price, quantity, orders, total}. `total` is cumulative. */
  top(depth, step = 1) {
    const groups = [];
    for (const exact of this.prices) {
      const price = groupOf(this.side, exact, step);
      if (groups.at(-1)?.price !== price) {
        if (groups.length === depth) break;
        groups.push({ price, quantity: 0n, orders: 0, total: groups.at(-1)?.total ?? 0n });
      }
      const group = groups.at(-1), { quantity, orders } = this.levels.get(exact);
      group.quantity += quantity;
      group.total += quantity;
      group.orders += orders;
    }
    return groups;
  }

  place(price) {
    let low = 0, high = this.prices.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.better(this.prices[middle], price)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
