// Sentences about orders, their outcomes, warnings and errors. `units` are a result of unitsOf, or a market.

import { unitsFor } from "./decimals.js";
import { moment } from "./elements.js";
import { collarOf, waits } from "./new_order.js";
import { ApiError, Unreachable } from "./session.js";

export const SIDES = { bid: "Buy", ask: "Sell" };
const FATES = { open: "stays open", cancelled: "is cancelled", rejected: "is rejected" };
const SELF_TRADES = {
  allow: "You would trade with yourself.",
  cancel_newest: "Instead of a trade, the rest of this order would be cancelled.",
  cancel_oldest: "Instead of a trade, your resting order would be cancelled, and this one would continue.",
  cancel_both: "Instead of a trade, your resting order and the rest of this one would be cancelled.",
  decrement: "Instead of a trade, both orders would lose the smaller of their open quantities.",
};

/** By Session.historyState. */
export const HISTORY_NOTES = {
  complete: "",
  gaps: "The history has gaps, so some orders and trades are missing.",
  unavailable: "The history does not answer or is behind, so older orders and trades may be missing.",
  none: "This group has no history; it keeps only its latest orders and trades.",
};

/** The reasons that the user did not ask for. */
export const CANCEL_REASONS = {
  self_trade: "self-trade",
  self_trade_taker: "self-trade",
  session_closed: "session closed",
  trading_halted: "trading halted",
  linked_order: "OCO",
  timer: "timer",
  suspension: "trader suspended",
  ioc_remainder: "unfilled",
  market_remainder: "unfilled",
  price_limit: "price limit",
  out_of_funds: "balance used up",
  value_limit: "largest order value",
};

export const capitalised = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const since = (ms) => `since ${moment(ms)}`;
export const percent = (part, whole, places = 2) => `${((100 * part) / whole).toFixed(places)} %`;
export const change = (from, to) => `${to < from ? "−" : "+"}${percent(Math.abs(to - from), from)}`;
export const wayOf = (from, to) => (to > from ? "up" : to < from ? "down" : "");

/** Return the average price, in ticks, of lots that are worth `value`. */
const average = (value, lots) => (2n * value + lots) / (2n * lots);

export const fundsOf = ({ funds }, { pair, tick, lot, quote }) => `${tick.worth(BigInt(funds) / BigInt(pair.quote_units), lot)} ${quote}`;

const triggersAbove = (order) => (order.side === "bid") !== Boolean(order.take_profit);

function triggerOf(order, { tick }) {
  const rises = order.trailing_bps || order.trailing_ticks ? order.side === "bid" : triggersAbove(order);
  return [
    order.trigger_price && `trigger ${rises ? "≥" : "≤"} ${tick.show(order.trigger_price)}`,
    order.trailing_bps && `trailing ${order.trailing_bps / 100} %`,
    order.trailing_ticks && `trailing ${tick.show(order.trailing_ticks)}`,
    order.activation_price && `activation ${triggersAbove(order) ? "≥" : "≤"} ${tick.show(order.activation_price)}`,
    order.stop_limit_price && `stop limit ${tick.show(order.stop_limit_price)}`,
  ].filter(Boolean);
}

/** Return the terms of an order besides its price and quantity, as a list. */
export function conditions(order, units) {
  return [
    ...triggerOf(order, units),
    order.worst_price && `worst ${units.tick.show(order.worst_price)}`,
    order.display && `visible ${units.lot.show(order.display)}`,
    order.post_only && "post only",
    order.expires && `until ${moment(order.expires)}`,
    order.price && order.time_in_force === "ioc" && "IOC",
  ].filter(Boolean);
}

/** Return an order in words: "Buy 1.250 ETH at 29.50". */
export function describe(order, units) {
  const { tick, lot, base } = units;
  const size = order.funds ? `${base} for ${fundsOf(order, units)}` : `${lot.show(order.quantity)} ${base}`;
  return [`${SIDES[order.side]} ${size} at ${order.price ? tick.show(order.price) : "market"}`, ...triggerOf(order, units)].join(", ");
}

export const describeOpen = (order, units) => describe({ ...order, quantity: order.open }, units);

/** Return the present state of an order: "4.000 filled at 30.00, 6.000 open". */
export function standing({ status, filled, open, reason, average_price: price }, { tick, lot }) {
  const parts = filled > 0 ? [`${lot.show(filled)} filled${price ? ` at ${tick.show(Math.round(price))}` : ""}`] : [];
  const why = status === "cancelled" && reason in CANCEL_REASONS ? ` (${CANCEL_REASONS[reason]})` : "";
  if (status === "waiting") parts.push("waiting for its trigger");
  else if (status === "open") parts.push(`${lot.show(open)} open`);
  else if (status !== "filled") parts.push(`${filled > 0 ? "the rest " : ""}${status}${why}`);
  return parts.join(", ");
}

/** Return a sentence for each pair and side among rows of OwnFills. `pairs` maps names to units. */
export function fillNews(rows, pairs) {
  const sums = new Map();
  for (const row of rows) {
    const { pair, revision = 0, side, price, quantity } = row, key = `${side} ${pair} ${revision}`;
    const { lots = 0n, value = 0n, units = unitsFor(row, pairs.get(pair)) } = sums.get(key) ?? {};
    if (units) sums.set(key, { units, side, lots: lots + BigInt(quantity), value: value + BigInt(price) * BigInt(quantity) });
  }
  return [...sums.values()].map(({ units: { tick, lot, base, quote }, side, lots, value }) => {
    return `${side === "bid" ? "Bought" : "Sold"} ${lot.show(lots)} ${base} at ${tick.show(average(value, lots))} ${quote}.`;
  });
}

/** Return a sentence for each change from OwnOrders.load that is neither a fill nor a requested cancellation. */
export function orderNews(changes, pairs) {
  return changes.flatMap(([before, order]) => {
    const units = unitsFor(order, pairs.get(order.pair));
    if (units === undefined) return [];
    if (order.status === "expired" || order.reason in CANCEL_REASONS) return [`${describe(before, units)}: ${standing(order, units)}.`];
    return before.status === "waiting" && order.status !== "cancelled" ? [`${describe(order, units)}: triggered.`] : [];
  });
}

/** Return {value, price, slippage, left} of a new order as texts, where they are known. `seen` is its estimate or null. */
export function estimateInWords(order, seen, { book, tick, lot, quote }) {
  const worth = (value) => `${tick.worth(value, lot)} ${quote}`;
  const price = BigInt(order.price ?? order.trigger_price ?? 0);
  const value = seen === null ? price * BigInt(order.quantity ?? 0) : seen.value + (seen.fate === "open" ? seen.left * price : 0n);
  const texts = value > 0n ? { value: `≈ ${worth(value)}` } : {};
  if (seen === null) return texts;
  texts.left = seen.left === 0n ? "none" : `${order.funds ? worth(seen.left) : lot.show(seen.left)} ${FATES[seen.fate]}`;
  if (seen.filled === 0n) return texts;
  const { best } = order.side === "bid" ? book.asks : book.bids;
  const slippage = percent(Math.abs(Number(seen.value) / Number(seen.filled) - best), best);
  return { ...texts, price: `≈ ${tick.show(average(seen.value, seen.filled))}`, slippage };
}

/** Return why the user must confirm an order, or null. `seen` is its estimate, null without a live book; `far` is the
 *  result of farFromMarket, and `own` that of selfTrade. */
export function warning(order, seen, far, own, units) {
  const { tick, lot, base, book } = units;
  const isMarket = order.type === "market" && !waits(order);
  const reasons = [];
  if (isMarket && seen === null) reasons.push("The order book is not live: the price of this order is unknown.");
  else if (book?.known === false) reasons.push("The order book is not loaded: the price was not checked.");
  if (isMarket && seen?.left > 0n) reasons.push(`Only ${lot.show(seen.filled)} ${base} can be filled now. The rest is cancelled.`);
  if (far !== null) {
    const where = far.price > far.from ? "above" : "below";
    const what = isMarket ? "The worst price of this order" : "This price";
    reasons.push(`${what}, ${tick.show(far.price)}, is ${Math.abs(far.percent)} % ${where} the ${far.of} (${tick.show(far.from)}).`);
  }
  if (own !== null) {
    const more = own.orders.length > 1 ? ` and ${own.orders.length - 1} more` : "";
    reasons.push(`This order can meet your own order “${describeOpen(own.orders[0], units)}”${more}.`, SELF_TRADES[own.mode]);
  }
  return reasons.length === 0 ? null : reasons.join(" ");
}

/** Return the text of the banner for a trader's suspension, or "" without one. */
export function suspensionNotice(suspension) {
  if (suspension === null) return "";
  const frozen = suspension.freeze_withdrawals ? " and frozen your withdrawals" : "";
  const reason = suspension.reason && ` Reason: ${suspension.reason}`;
  return `An administrator has suspended your trading${frozen}. Cancels still work.${reason}`;
}

const REASONS = {
  token_missing: "This group requires a token: press Token.",
  token_expired: "The token has expired: press Token and give a new one.",
  token_revoked: "The token was revoked: press Token and give a new one.",
  account_closed: "This account is closed.",
  awaits_resume: "Trading waits for an administrator after a takeover.",
  halted: "Trading is halted in all pairs.",
  pair_halted: "Trading in this pair is halted.",
  pair_delisted: "This pair is delisted.",
  wrong_revision: "This pair was listed again, perhaps with other steps of price and quantity. Check the order, and send it again.",
  pair_busy: "A large order is still being matched in this pair: try again in a moment.",
  would_cross: "A post-only order must not trade at once, and at this price it would.",
  would_not_fill: "A fill-or-kill order must be filled whole at once, and this one can't be.",
  would_trigger: (order, { pair, tick }) =>
    `It would trigger at once. The ${order.activation_price ? "activation price" : "trigger"} must be ${triggersAbove(order) ? "above" : "below"} the last price, ${tick.show(pair.last_price)}.`,
  invalid_trigger: ({ side }) => `The trigger must be ${side === "bid" ? "above" : "below"} the price of the limit order.`,
  price_out_of_band: (order, { pair, tick }) =>
    [order.price, order.stop_limit_price, order.worst_price].some((price) => price < pair.min_price)
      ? `The lowest price that this pair allows is ${tick.show(pair.min_price)}.`
      : `The highest price that this pair allows is ${tick.show(pair.max_price)}.`,
  price_outside_collar: (_order, { pair, tick }) => {
    const [lowest, highest] = collarOf(pair, pair.last_price) ?? [];
    if (highest === undefined) return "The price was too far from the last trade.";
    return `At the moment, this pair allows prices from ${tick.show(lowest)} to ${tick.show(highest)}.`;
  },
  quantity_above_limit: (_order, { pair, lot }) => `The largest quantity that this pair allows is ${lot.show(pair.max_quantity)}.`,
  value_above_limit: (_order, units) =>
    `The largest order value that this pair allows is ${fundsOf({ funds: BigInt(units.pair.max_value) || 2n ** 62n - 1n }, units)}.`,
  quantity_below_limit: (_order, { pair, lot }) => `The least quantity that this pair allows is ${lot.show(pair.min_quantity)}.`,
  value_below_limit: (_order, units) => {
    const step = BigInt(units.pair.quote_units); // fundsOf rounds down to it
    return `The least order value that this pair allows is ${fundsOf({ funds: BigInt(units.pair.min_value) + step - 1n }, units)}.`;
  },
  quantity_below_filled: "The quantity includes what is already filled, so it must be larger than that.",
  insufficient_funds: ({ side }, { base, quote }) => `It needs more ${side === "bid" ? quote : base} than you have available.`,
  trader_suspended: "An administrator has suspended your trading. Cancels still work.",
  not_amendable: "A waiting stop and the orders of an OCO cannot be amended. Cancel it and place a new one.",
  book_full: "The group has no room for more open orders. Cancels still work.",
  share_of_book_full: "Your open orders use your share of the book. Cancel some of them.",
  too_many_open_orders: (_order, _units, { max_open_orders: most }) => `You may have at most ${most} open orders.`,
  rate_limited: (_order, _units, { rate_commands: most, rate_window_ms: window }) =>
    `You may send at most ${most} orders in ${window / 1000} s: wait a moment.`,
  reference_conflict: "Another transfer has this reference. It may be an earlier deposit of the same payment.",
  history: "The history does not answer or is behind.",
  unknown_order: "The order is no longer open.",
};

/** Return the text for an error. It contains the limit that was exceeded, of the pair or from the trader's `limits`. */
export function inWords(error, order, units, limits) {
  if (error instanceof Unreachable) return "No node answers.";
  if (!(error instanceof ApiError)) return error.message;
  const reason = REASONS[error.reason];
  if (reason !== undefined) return typeof reason === "string" ? reason : reason(order, units, limits);
  if (error.code === "no_history") return "This group has no history.";
  if (error.code === "no_accounts") return "This group has no accounts.";
  if (error.status === 401) return `The token was rejected: ${error.message}`;
  if (error.status === 403) return `Not allowed: ${error.message}`;
  if (error.status === 503) return "Not executed: the group has no leader, or this node can't reach it. Try again.";
  return error.message;
}
