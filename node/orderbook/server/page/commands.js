// Sends the user's commands and reports their outcomes.

import { Book } from "./book.js";
import { notify, Question } from "./controls.js";
import { farFromMarket, selfTrade } from "./new_order.js";
import { isOfNode, OutcomeUnknown } from "./session.js";
import { describe, describeOpen, inWords, warning } from "./words.js";

export class Commands {
  constructor(session, pairs) {
    Object.assign(this, { session, pairs });
    this.question = new Question();
    this.unanswered = 0;
    addEventListener("beforeunload", (event) => {
      if (this.unanswered > 0) event.preventDefault(); // the outcome would stay unknown
    });
  }

  /** Return the answer to a request, or null if it failed. `report(sentence)` is called for a delay and for a failure.
   *  `about` is the subject of these sentences, and `done` their verb, such as "placed". */
  async send(account, [method, path, body], { about, done, order, report }) {
    const late = () => report(`${about}: no answer. It may have been ${done}. This page keeps asking until a node answers.`);
    this.unanswered += 1;
    try {
      return await account.execute(method, path, body, late);
    } catch (error) {
      if (!isOfNode(error)) throw error;
      const outcome = error instanceof OutcomeUnknown ? `it may have been ${done}` : `not ${done}`;
      report(`${about}: ${outcome}. ${await this.explain(error, order, account)}`);
      return null;
    } finally {
      this.unanswered -= 1;
    }
  }

  /** Like `send`, with the outcome in a notification. Return whether the command was executed. */
  async sendAndNotify(account, request, words) {
    let shown;
    const report = (sentence, kind = "bad") => {
      shown?.remove();
      shown = notify(sentence, kind);
    };
    const answer = await this.send(account, request, { ...words, report });
    if (answer !== null) report(`${words.about}: ${answer.more ? "being " : ""}${words.done}.`, "good");
    return answer !== null;
  }

  cancel(account, order) {
    const about = describeOpen(order, this.pairs.unitsFor(order));
    return this.sendAndNotify(account, ["DELETE", `/v1/orders/${order.id}`], { about, done: "cancelled", order });
  }

  /** Cancel the open orders of a pair, or of all pairs for null, if the user confirms it. */
  async cancelAll(account, pair) {
    const which = `open orders in ${pair ?? "all pairs"}`;
    if (!(await this.question.ask(`Cancel your ${which}?`, "This includes stop orders.", "Cancel all", "Keep them"))) return;
    const query = new URLSearchParams({ trader: account.name, ...(pair && { pair }) });
    await this.sendAndNotify(account, ["DELETE", `/v1/orders?${query}`], { about: `Your ${which}`, done: "cancelled" });
  }

  /** Give an order the price or total quantity in `change`. Return whether it was amended. */
  async amend(account, before, change) {
    const { id, pair, side, price, quantity, revision } = before;
    const order = { pair, side, type: "limit", price, quantity, ...change };
    const units = this.pairs.unitsFor(before);
    const about = describe(order, units);
    const own = selfTrade(before, change.price, account.orders.of(pair), units.pair);
    const why = change.price === undefined ? null : await this.checkPrice(order, own, units);
    if (why !== null && !(await this.question.ask(`${about}?`, why, "Send it", "Don't send"))) return false;
    return this.sendAndNotify(account, ["PATCH", `/v1/orders/${id}`, { ...change, ...(revision && { revision }) }], { about, done: "amended", order });
  }

  /** Return why the user must confirm a new price, or null. The pair need not be the one on the screen. */
  async checkPrice(order, own, units) {
    const book = new Book(order.pair);
    try {
      book.apply({ ...(await this.session.get(`/v1/book/${order.pair}`, { consistency: "weak", depth: 1 })), type: "book" });
    } catch (error) {
      if (!isOfNode(error)) throw error;
      return "The order book is not live: this price cannot be compared with the market.";
    }
    return warning(order, null, farFromMarket(order, null, book, units.pair.last_price || null), own, units);
  }

  /** Return an error of a command in words; a rejection names the limit as it is now. */
  async explain(error, order, account) {
    if (error.status !== 422) return inWords(error);
    try {
      await this.pairs.read();
      const { limits } = await this.session.get("/v1/configuration", { consistency: "weak", trader: account.name });
      return inWords(error, order, this.pairs.units.get(order?.pair), limits);
    } catch (other) {
      if (!isOfNode(other)) throw other;
      return error.message;
    }
  }
}
