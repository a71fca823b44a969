// Estimates the effect of an order in the present book, and whether its price is far from the market. Pure functions.
// Prices are in ticks and quantities in lots. A value is a price times a quantity.

const WORSE_PERCENT = 5; // worse than the best price; exchanges limit market orders in a similar way
const AWAY_PERCENT = 50; // from the best price, on the passive side; probably a missing or extra digit

/** Return {filled, value, worst, left, fate} of an order as /v1/orders takes it: the quantity that trades at once, its
 *  value and its worst price; then the quantity that doesn't, and whether that is "open", "cancelled" or "rejected". */
export function estimate(order, book, { min_price: lowest, max_price: highest }) {
  const buys = order.side === "bid";
  const side = buys ? book.asks : book.bids;
  const limit = order.price ?? (buys ? highest : lowest);
  const quantity = BigInt(order.quantity);
  let left = quantity, value = 0n, worst = null;
  for (const price of side.prices) {
    if (left === 0n || side.better(limit, price)) break;
    const resting = side.levels.get(price).quantity;
    const taken = resting < left ? resting : left;
    left -= taken;
    value += taken * BigInt(price);
    worst = price;
  }
  const rejected = order.post_only ? left < quantity : order.time_in_force === "fok" && left > 0n;
  if (rejected) return { filled: 0n, value: 0n, worst: null, left: quantity, fate: "rejected" };
  const fate = order.type === "market" || order.time_in_force === "ioc" ? "cancelled" : "open";
  return { filled: quantity - left, value, worst, left, fate };
}

/** Return {price, market, percent} if the price of an order is so far from the market that it may be a mistake, else null.
 *  `percent` is above 0 for a price worse than the market's. `worst` is the price that a market order reaches, null if it
 *  is unknown; `last` is the price of the last trade. */
export function farFromMarket(order, worst, book, last) {
  const buys = order.side === "bid";
  const [own, other] = buys ? [book.bids, book.asks] : [book.asks, book.bids];
  const market = other.best ?? last ?? own.best;
  const price = order.price ?? worst;
  if (price === null || market === undefined || market === null) return null;
  const percent = ((buys ? price - market : market - price) / market) * 100;
  return percent >= WORSE_PERCENT || percent <= -AWAY_PERCENT ? { price, market, percent: Math.trunc(percent) } : null;
}
