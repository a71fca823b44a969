// Converts between decimal numbers and a pair's ticks and lots. It uses integers of any size, so nothing is rounded.

export const MAX_UNITS = 2n ** 53n - 1n; // the largest price or quantity that a JSON number represents exactly

const TYPED = /^(?=.*[0-9])([0-9]*)([.,]?)([0-9]*)$/; // in many countries, the keypads of phones have only a comma
const SEPARATED = /^[0-9][0-9.,'’\s]*$/;
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?[0-9][0-9.eE+-]*/g;

/** A price that is not a multiple of the tick, or a quantity that is not one of the lot. The message has the nearest ones. */
export class OffIncrement extends Error {}

/** The tick or the lot of a pair, a decimal number such as "0.01". */
export class Increment {
  constructor(text) {
    const [digits, places] = scaled(...text.split("."));
    this.unit = digits;
    this.places = places;
  }

  /** Return whole units (number or BigInt) as a decimal number, with as many places as the increment has. */
  format(units) {
    return decimal(BigInt(units) * this.unit, this.places);
  }

  /** Like `format`, with thousands separators. */
  show(units) {
    return separated(this.format(units));
  }

  /** Return `value`, a price in ticks times a quantity in lots, as a decimal number with the places of the tick and at
   *  least two, unless it is whole. */
  worth(value, lot) {
    const places = Math.min(Math.max(this.places, 2), this.places + lot.places);
    const scale = 10n ** BigInt(this.places + lot.places - places);
    return separated(decimal((2n * value * this.unit * lot.unit + scale) / (2n * scale), places));
  }

  /** Return the product of two increments. A tick times a lot is the unit of values. */
  times(other) {
    return new Increment(decimal(this.unit * other.unit, this.places + other.places));
  }

  /** Return the largest increment that divides this one and `other`. */
  common(other) {
    const places = Math.max(this.places, other.places);
    let [first, second] = [this, other].map((one) => one.unit * 10n ** BigInt(places - one.places));
    while (second > 0n) [first, second] = [second, first % second];
    return new Increment(decimal(first, places));
  }

  /** Return how often this increment contains `other`, as a BigInt, or null if `other` does not divide it. */
  countOf(other) {
    const [own, others] = [this.unit * 10n ** BigInt(other.places), other.unit * 10n ** BigInt(this.places)];
    return own % others === 0n ? own / others : null;
  }

  /** Parse a decimal number that the user typed, and return whole units. `what` names the field in messages. Throws
   *  OffIncrement, also for ambiguous text: a comma before three digits may separate thousands. */
  parse(text, what) {
    return Number(this.parseUnits(text, what, MAX_UNITS));
  }

  /** Like `parse`, but return a BigInt of at most `most`. */
  parseUnits(text, what, most) {
    const typed = text.trim();
    if (typed === "") throw new OffIncrement(`The ${what} is missing.`);
    const [, whole, mark, fraction] = TYPED.exec(typed) ?? [];
    if (whole === undefined) {
      throw new OffIncrement(
        SEPARATED.test(typed)
          ? `Write the ${what} without thousands separators, not “${typed}”.`
          : `The ${what} is a decimal like ${this.format(1)}, not “${typed}”.`,
      );
    }
    if (mark === "," && fraction.length === 3 && /^[1-9][0-9]{0,2}$/.test(whole)) {
      throw new OffIncrement(`“${typed}” can mean ${whole}.${fraction} or ${whole}${fraction}. Write one of these.`);
    }
    const [digits, places] = scaled(whole, fraction);
    if (digits === 0n) throw new OffIncrement(`The ${what} is above 0.`);
    const scale = Math.max(places, this.places);
    const value = digits * 10n ** BigInt(scale - places);
    const unit = this.unit * 10n ** BigInt(scale - this.places);
    const units = value / unit;
    if (units > most) throw new OffIncrement(`The ${what} is at most ${this.format(most)}.`);
    if (units * unit !== value) {
      const near = [units, units + 1n].filter((one) => one > 0n && one <= most).map((one) => this.format(one));
      throw new OffIncrement(`The ${what} goes in steps of ${this.format(1)}. Next to ${typed}: ${near.join(" or ")}.`);
    }
    return units;
  }
}

/** Return a pair from /v1/pairs with its increments and assets. A pair that was listed again can have had other increments.
 *  `common` has a tick and a lot that count the trades of all its revisions exactly, for the tape, the chart and the ticker. */
export function unitsOf(pair) {
  const [base, quote = ""] = pair.pair.split("/");
  const common = (name) => [pair, ...(pair.earlier ?? [])].map((steps) => new Increment(steps[name])).reduce((all, one) => all.common(one));
  return { pair, base, quote, tick: new Increment(pair.tick), lot: new Increment(pair.lot), common: { tick: common("tick"), lot: common("lot") } };
}

/** Return the units in which an order or a fill counts. `units` are the present ones of its pair, or undefined. The result is
 *  undefined if the page has not read its revision yet. */
export function unitsFor({ revision = 0 }, units) {
  if (units === undefined || revision === (units.pair.revision ?? 0)) return units;
  const steps = units.pair.earlier.find((earlier) => earlier.revision === revision);
  return steps && unitsOf({ ...units.pair, ...steps });
}

/** Return a fill, a candle or the figures of a day in the `common` increments of `units`. The result is undefined if the page
 *  has not read its revision yet. */
export function inCommon(record, units) {
  const own = record.tick ? { tick: new Increment(record.tick), lot: new Increment(record.lot) } : unitsFor(record, units);
  const [ticks, lots] = ["tick", "lot"].map((name) => own?.[name].countOf(units.common[name]));
  if (!ticks || !lots) return undefined;
  if (ticks === 1n && lots === 1n) return record;
  const prices = ["price", "open", "high", "low", "close"].filter((name) => name in record).map((name) => [name, record[name] * Number(ticks)]);
  const value = "value" in record && { value: BigInt(record.value) * ticks * lots };
  return { ...record, ...Object.fromEntries(prices), quantity: BigInt(record.quantity) * lots, ...value };
}

/** Return units of an asset with `decimals` as a decimal number, with thousands separators and without trailing zeros. */
export function amount(units, decimals) {
  return separated(decimal(BigInt(units), decimals)).replace(/\.0*$|(\.[0-9]*[1-9])0+$/, "$1");
}

/** Parse JSON, with integers above 2^53 as strings for BigInt. Values and totals of a price level can be that large. */
export function parseExact(text) {
  const quoted = (token) => (/^-?[0-9]+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${token}"` : token);
  return JSON.parse(/[0-9]{16}/.test(text) ? text.replace(STRING_OR_NUMBER, quoted) : text);
}

export function separated(text) {
  return text.replace(/[0-9]+/, (whole) => whole.replace(/\B(?=([0-9]{3})+$)/g, ","));
}

function decimal(value, places) {
  const digits = String(value < 0n ? -value : value).padStart(places + 1, "0");
  const sign = value < 0n ? "-" : "";
  return places === 0 ? sign + digits : `${sign}${digits.slice(0, -places)}.${digits.slice(-places)}`;
}

/** Return [digits, places] of a decimal number. For 1.50 this is 15 and 1. */
function scaled(whole, fraction = "") {
  const digits = fraction.replace(/0+$/, "");
  return [BigInt(whole + digits), digits.length];
}
