// The form for new orders. It checks the fields, estimates the effect of the order, and asks for confirmation if the price is
// far from the market, or meets an order of the user. On a phone it is a sheet that the buttons Buy and Sell open.

import { feeRate, freeOf, NO_ACCOUNT } from "./account.js";
import { notify } from "./controls.js";
import { byId, element, mark, write } from "./elements.js";
import { NO_MARKET } from "./market.js";
import { affordable, allowsPostOnly, estimate, farFromMarket, helpOf, readOrder, requestOf, selfTrade, TYPES, waits } from "./new_order.js";
import { describe, estimateInWords, SIDES, standing, warning } from "./words.js";

export class OrderForm {
  constructor(pairs, commands) {
    Object.assign(this, { pairs, commands });
    this.form = byId("entry");
    this.inputs = this.form.elements;
    this.boxes = [...this.form.querySelectorAll(".field input")];
    this.told = null; // the order in the outcome: {id, about, market}
    this.open = this.sending = false;
    this.connectChoices();
    this.form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.submit();
    });
    this.form.addEventListener("keydown", (event) => {
      if (event.repeat && event.key === "Enter") event.preventDefault();
    });
    byId("entry-send").addEventListener("click", (event) => {
      if (event.detail > 1) event.preventDefault();
    });
    this.form.addEventListener("change", () => this.arrange());
    this.form.addEventListener("input", ({ target }) => {
      if (this.boxes.includes(target)) complain(target, "");
      if (byId("entry-outcome").dataset.kind === "bad") this.say("", "");
      this.draw();
    });
    this.use(NO_MARKET, NO_ACCOUNT);
  }

  connectChoices() {
    const more = byId("entry-more");
    const onClick = (selector, act) => {
      for (const button of document.querySelectorAll(selector)) button.addEventListener("click", () => act(button.value));
    };
    more.append(...Object.entries(TYPES).filter(([, { help }]) => help).map(([value, { name }]) => element("option", { value }, name)));
    more.addEventListener("change", () => this.chooseType(more.value));
    onClick("#entry-types button", (type) => this.chooseType(type));
    onClick("#entry-shares button", (percent) => this.useShare(BigInt(percent)));
    onClick("#entry-close", () => mark(document.body, "sheet", "closed"));
    onClick("#trade-bar button", (side) => {
      if (!this.sending) this.inputs.side.value = side;
      this.arrange();
      this.reveal(this.boxes.find(({ name }) => name !== "worst_price" && TYPES[this.type].fields.includes(name)));
    });
  }

  /** Switch to another market or trader, and clear all fields, because their values were meant for the previous one. */
  use(market, account) {
    Object.assign(this, { market, account });
    this.commands.question.close(false);
    this.form.reset();
    for (const unit of document.querySelectorAll("[data-unit]")) write(unit, market[unit.dataset.unit]);
    this.inputs.price.placeholder = market.tick.format(0);
    this.inputs.quantity.placeholder = market.lot.format(0);
    if (!this.sending) this.say("", "");
    this.chooseType("limit");
  }

  /** Enable the form if `open`, and show `sentence`. */
  admit(open, sentence) {
    this.open = open;
    byId("entry-fields").disabled = !open || this.sending;
    write(byId("entry-who"), sentence);
  }

  /** Enter the price of a level. */
  pick(price) {
    if (!this.open || this.sending || !TYPES[this.type].fields.includes("price")) return;
    this.enter(this.inputs.price, this.market.tick.format(price));
    this.reveal(this.inputs.quantity);
  }

  /** Enter the quantity or amount that uses a share of the free balance. A limit order without a price gets the best one. */
  useShare(percent) {
    const { book, pair, tick, lot, lastPrice } = this.market;
    const { side, price } = this.inputs;
    const { best } = side.value === "bid" ? book.asks : book.bids;
    if (this.type === "limit" && price.value === "" && best) this.enter(price, tick.format(best));
    const { order, errors } = this.read();
    const units = ((freeOf(this.account, this.given) ?? 0n) * percent) / 100n;
    const sweeps = this.type === "market" && order.side === "bid" && best; // it pays more than the best price
    const lots = sweeps ? estimate({ ...order, funds: String(units) }, book, pair, lastPrice).filled : affordable(order, units, pair, best);
    if (this.type === "funds") {
      const value = order.side === "bid" ? units / BigInt(pair.quote_units) : lots * BigInt(best ?? 0);
      this.enter(this.inputs.funds, tick.times(lot).format(value));
    } else if (lots !== null) this.enter(this.inputs.quantity, lot.format(lots));
    else if (order.type === "market") this.showErrors([["quantity", "There is no price to compute it from."]]);
    else this.showErrors(Object.entries(errors).slice(0, 1));
  }

  /** Return the asset that the order gives. */
  get given() {
    return this.inputs.side.value === "bid" ? this.market.quote : this.market.base;
  }

  enter(box, text) {
    box.value = text;
    complain(box, "");
    this.draw();
  }

  reveal(box) {
    mark(document.body, "sheet", "open");
    box.focus();
  }

  chooseType(type) {
    this.type = type;
    for (const box of this.boxes) complain(box, "");
    this.arrange();
  }

  /** Show the fields of the chosen side and type. */
  arrange() {
    const { side, time_in_force: time, post_only: post } = this.inputs;
    const more = byId("entry-more");
    const { fields, times, help } = TYPES[this.type];
    more.value = help ? this.type : "";
    mark(more, "chosen", String(Boolean(help)));
    for (const button of byId("entry-types").querySelectorAll("button")) button.setAttribute("aria-pressed", String(button.value === this.type));
    for (const option of time.options) option.disabled = !times.includes(option.value);
    const hasOptions = times.length > 0; // hidden ones keep their values
    if (hasOptions && !times.includes(time.value)) time.value = "gtc";
    byId("entry-options").hidden = !hasOptions;
    post.disabled = !allowsPostOnly(this.type, time.value);
    if (hasOptions && post.disabled) post.checked = false;
    for (const box of this.boxes) {
      box.parentNode.hidden = box.name === "expires" ? !hasOptions || time.value !== "gtd" : !fields.includes(box.name);
      if (box.parentNode.hidden) complain(box, "");
    }
    write(byId("entry-help"), helpOf(this.type, side.value));
    write(byId("entry-send"), `${SIDES[side.value]} ${this.market.base}`);
    mark(this.form, "side", side.value);
    this.draw();
  }

  read() {
    const texts = Object.fromEntries([...this.inputs].map(({ name, value }) => [name, value]));
    Object.assign(texts, { side: this.inputs.side.value, post_only: this.inputs.post_only.checked });
    return readOrder(this.type, texts, this.market);
  }

  /** Show the balance, the estimated effect of the order in the form, and the state of the order that was sent. */
  draw() {
    const { market, account, told } = this;
    const { book, pair, lastPrice } = market;
    const { order, errors } = this.asking || this.read();
    const complete = Object.keys(errors).length === 0;
    const seen = complete && market.live && !waits(order) ? estimate(order, book, pair, lastPrice) : null;
    const texts = complete ? estimateInWords(order, seen, market) : {};
    for (const name of ["value", "price", "slippage", "left"]) write(byId(`estimate-${name}`), texts[name] ?? "–");
    const own = selfTrade(order, seen ? seen.worst : order.price, account.orders.of(pair.pair), pair);
    this.warning = complete ? warning(order, seen, farFromMarket(order, seen?.worst, book, lastPrice), own, market) : null;
    if (this.asking) write(byId("question-why"), this.warning ?? "The market has changed, and the warning no longer applies.");
    const free = market === NO_MARKET ? null : freeOf(account, this.given);
    write(byId("entry-free"), free === null ? "–" : this.pairs.money(free, this.given));
    const rate = (role) => `${feeRate(account, pair, role) / 10_000} %`;
    write(byId("entry-fees"), market === NO_MARKET ? "–" : `${rate("maker")} / ${rate("taker")}`);
    const sent = told && account.orders.find(told.id);
    if (sent) this.say(`${told.about}: ${standing(sent, told.market)}.`, "good", told);
  }

  showErrors(errors) {
    for (const [name, sentence] of errors) complain(this.inputs[name], sentence);
    this.inputs[errors[0][0]].focus();
  }

  /** Return whether to send the order. Ask the user if there is a warning. */
  async confirm(about) {
    this.draw();
    if (this.warning === null) return true;
    this.asking = this.read();
    const agreed = await this.commands.question.ask(`${about}?`, this.warning, "Send it", "Don't send");
    this.asking = false;
    return agreed;
  }

  async submit() {
    const { market, account } = this;
    const { order, errors } = this.read();
    this.say("", "");
    for (const box of this.boxes) complain(box, "");
    if (Object.keys(errors).length > 0) return this.showErrors(Object.entries(errors));
    const about = describe(order, market);
    if (!(await this.confirm(about))) return;
    const focused = document.activeElement;
    this.sending = byId("entry-fields").disabled = true;
    this.say(`${about}: sending…`, "");
    const report = (sentence) => {
      this.say(sentence, "bad");
      if (this.form.offsetParent === null) notify(sentence, "bad"); // the sheet was closed meanwhile
    };
    const answer = await this.commands.send(account, ["POST", ...requestOf(order)], { about, done: "placed", order, report });
    this.sending = false;
    byId("entry-fields").disabled = !this.open;
    if (answer !== null) this.say(`${about}: placed.`, "good", { id: answer.order_id, about, market });
    if (answer !== null && market === this.market) this.inputs.quantity.value = this.inputs.funds.value = "";
    if (document.activeElement === document.body) focused.focus();
    this.draw();
    byId("entry-outcome").scrollIntoView({ block: "nearest" });
  }

  say(sentence, kind, told = null) {
    write(byId("entry-outcome"), sentence);
    mark(byId("entry-outcome"), "kind", kind);
    this.told = told;
  }
}

function complain(box, sentence) {
  const place = byId(box.getAttribute("aria-describedby"));
  write(place, sentence);
  place.hidden = sentence === "";
  box.setAttribute("aria-invalid", String(sentence !== ""));
}
