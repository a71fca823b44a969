// The tabs under the chart: the user's open orders, order history, fills, balances and statement.

import { FIRST_ROWS, MOST_ROWS } from "./account.js";
import { amount, OffIncrement } from "./decimals.js";
import { byId, element, labelledCells, mark, moment, Rows, write, writeCells } from "./elements.js";
import { typeOf, TYPES } from "./new_order.js";
import { StatementPanel } from "./statement.js";
import { CANCEL_REASONS, capitalised, conditions, describeOpen, fundsOf, HISTORY_NOTES, SIDES } from "./words.js";

const CLOSED_MS = 3000; // how long the row of a finished order stays
const SETTLING_MS = 500; // clicks are ignored for this time after rows have moved
const POINTER = matchMedia("(hover: hover)"); // on touch screens, the last touched element counts as hovered

const rowsOf = (id, show) => new Rows(byId(id).tBodies[0], () => labelledCells(byId(id)), show);

export class AccountPanel {
  /** `redraw()` calls `draw`. */
  constructor(session, pairs, commands, redraw) {
    Object.assign(this, { session, pairs });
    this.open = new OpenOrdersTable(pairs, commands);
    this.lists = {
      orders: rowsOf("orders", (row, order) => this.showFinished(row, order)),
      fills: rowsOf("fills", (row, fill) => this.showFill(row, fill)),
    };
    this.balances = rowsOf("balances", showBalance);
    this.assets = rowsOf("assets", showBalance);
    this.statement = new StatementPanel(session);
    this.limit = FIRST_ROWS;
    byId("this-pair").addEventListener("change", redraw);
    byId("cancel-all").addEventListener("click", () => commands.cancelAll(this.open.account, this.open.pair));
    for (const list of Object.keys(this.lists)) {
      byId(`${list}-more`).addEventListener("click", () => {
        this.limit = Math.min(3 * this.limit, MOST_ROWS);
        redraw();
      });
    }
  }

  /** `missing` says why there is no data; it is null if there is. */
  draw(account, market, missing, now) {
    const pair = byId("this-pair").checked ? market.pair.pair : null;
    const shown = (row) => this.pairs.unitsFor(row) !== undefined && (pair === null || row.pair === pair);
    const orders = account.orders.open.filter(shown);
    this.open.draw(account, pair, orders, now);
    write(byId("own-count"), missing ? "" : `${orders.length}${account.hasMoreOrders ? "+" : ""}`);
    const note = account.hasMoreOrders ? `Only your first ${MOST_ROWS} open orders are listed.` : this.open.rows.size === 0 ? "No open orders." : "";
    write(byId("own-note"), missing ?? note);
    byId("cancel-all").disabled = orders.length === 0 && !account.hasMoreOrders;
    const list = Object.keys(this.lists).find((name) => !byId(`${name}-panel`).hidden);
    account.followHistory(list === undefined ? null : { list, pair, limit: this.limit });
    if (list !== undefined) this.drawHistory(list, account, shown, missing);
    this.statement.draw(account, missing);
    const balances = account.balances ?? [];
    this.balances.draw(balances);
    const of = (asset) => balances.find((balance) => balance.asset === asset) ?? { asset, decimals: 0, free: 0, held: 0 };
    this.assets.draw(missing ? [] : [market.base, market.quote].filter(Boolean).map(of));
    write(byId("balances-note"), missing ?? (balances.length === 0 ? "No balances. An administrator can make a deposit." : ""));
  }

  drawHistory(list, account, shown, missing) {
    const stored = account.stored[list];
    const rows = (list === "orders" ? account.orders.finishedWith(stored.rows) : account.fills.with(stored.rows)).filter(shown);
    const more = stored.more || rows.length > this.limit;
    this.lists[list].draw(rows.slice(0, this.limit));
    byId(`${list}-more`).hidden = !more || this.limit === MOST_ROWS;
    const count = rows.length === 0 ? `No ${list}.` : more && this.limit === MOST_ROWS ? `These are the latest ${MOST_ROWS}.` : "";
    write(byId(`${list}-note`), missing ?? `${count} ${HISTORY_NOTES[this.session.historyState]}`.trim());
  }

  showFinished(row, order) {
    const units = this.pairs.unitsFor(order);
    const reason = order.status === "cancelled" ? CANCEL_REASONS[order.reason] : undefined;
    showOrder(row, order, units);
    writeCells(row, {
      average: order.average_price ? units.tick.show(Math.round(order.average_price)) : "–",
      status: capitalised(reason ? `${order.status}: ${reason}` : order.status),
    });
  }

  showFill(row, { pair, revision, side, price, quantity, fee, time_ms: time, taker_side: taker }) {
    const { tick, lot, base, quote } = this.pairs.unitsFor({ pair, revision });
    mark(row.node, "side", side);
    writeCells(row, {
      time: moment(time),
      pair,
      side: SIDES[side],
      type: side === taker ? "Taker" : "Maker",
      price: tick.show(price),
      quantity: lot.show(quantity),
      value: `${tick.worth(BigInt(price) * BigInt(quantity), lot)} ${quote}`,
      fee: fee === null || !this.pairs.hasAccounts ? "–" : this.pairs.money(fee, side === "bid" ? base : quote),
    });
  }
}

function showBalance(row, { asset, decimals, free, held }) {
  const total = amount(BigInt(free) + BigInt(held), decimals);
  writeCells(row, { asset, total, free: amount(free, decimals), held: amount(held, decimals) });
}

/** The table in which open orders are amended and cancelled. A row belongs to one order. It stays for a moment when the
 *  order has finished, so that a click can't cancel another order that has just moved there. */
class OpenOrdersTable {
  constructor(pairs, commands) {
    Object.assign(this, { pairs, commands });
    this.body = byId("own").tBodies[0];
    this.rows = new Map(); // id -> row, in display order
    this.moved = -Infinity;
    this.closedMs = CLOSED_MS;
    const ignoreWhileMoving = (event) => {
      const isKey = event.detail === 0;
      if (event.detail > 1 || (!isKey && event.timeStamp - this.moved < SETTLING_MS)) event.stopPropagation();
    };
    this.body.addEventListener("click", ignoreWhileMoving, { capture: true });
  }

  /** Show the `orders` that an account has in `pair`, which is null for all pairs. */
  draw(account, pair, orders, now) {
    if (this.account !== account || this.pair !== pair) this.remove([...this.rows.keys()], now);
    Object.assign(this, { account, pair });
    for (const order of orders) {
      if (!this.rows.has(order.id)) this.rows.set(order.id, new Row(this.body, account, this.commands));
      this.rows.get(order.id).show(order, this.pairs.unitsFor(order));
    }
    const open = new Set(orders.map(({ id }) => id));
    for (const [id, row] of this.rows) if (!open.has(id)) row.close(account.orders.find(id), now);
    if (POINTER.matches && this.body.matches(":hover")) return; // nothing moves under a pointer
    this.remove([...this.rows.keys()].filter((id) => now - this.rows.get(id).closed > this.closedMs), now);
  }

  remove(ids, now) {
    for (const id of ids) {
      const { node } = this.rows.get(id);
      if (node.contains(document.activeElement)) (node.nextSibling ?? node.previousSibling ?? byId("own-panel")).focus();
      node.remove();
      this.rows.delete(id);
      this.moved = now;
    }
  }
}

class Row {
  constructor(body, account, commands) {
    this.cells = labelledCells(body.parentNode);
    Object.assign(this, { node: this.cells.node, account, commands });
    this.node.tabIndex = -1; // receives the focus when its buttons are hidden
    this.editor = null; // {price, quantity}: inputs, while the order is being amended
    const button = (label, act) => {
      const made = element("button", { type: "button" }, label);
      made.addEventListener("click", () => this.once(act));
      return made;
    };
    this.buttons = { // Save takes the place of Amend, so that a second click on it cancels nothing
      amend: button("Amend", () => this.edit()),
      cancel: button("Cancel", () => commands.cancel(account, this.order)),
      save: button("Save", () => this.save()),
      back: button("Back", () => this.stopEditing()),
    };
    this.end = element("span");
    this.cells.actions.append(...Object.values(this.buttons), this.end);
    this.node.addEventListener("keydown", (event) => {
      const pressed = { Enter: this.buttons.save, Escape: this.buttons.back }[event.key];
      if (pressed === undefined || !event.target.matches("input")) return;
      event.preventDefault();
      pressed.click();
    });
    body.append(this.node);
  }

  /** Run one action at a time. The buttons are not disabled meanwhile, because they would lose the focus. */
  async once(act) {
    if (this.node.hasAttribute("aria-busy")) return;
    this.node.setAttribute("aria-busy", "true");
    await act();
    this.node.removeAttribute("aria-busy");
  }

  show(order, units) {
    if (order === this.order) return;
    Object.assign(this, { order, units, closed: Infinity });
    write(this.end, "");
    this.draw();
  }

  /** `order` is the finished order, or undefined if the group no longer has it. */
  close(order, now) {
    if (this.closed < Infinity) return;
    Object.assign(this, { order: order ?? this.order, closed: now });
    write(this.end, capitalised(order?.status ?? "closed"));
    this.stopEditing();
  }

  draw() {
    const { order, units, editor, buttons } = this;
    const idle = editor === null && this.closed === Infinity;
    showOrder(this.cells, order, units, editor === null ? [] : Object.keys(editor));
    buttons.amend.hidden = !idle || order.status !== "open" || !order.price || Boolean(this.account.orders.find(order.linked_order_id)?.open);
    buttons.cancel.hidden = !idle;
    buttons.save.hidden = buttons.back.hidden = editor === null;
    for (const button of [buttons.amend, buttons.cancel]) button.setAttribute("aria-label", `${button.textContent}: ${describeOpen(order, units)}`);
  }

  get increments() {
    return Object.entries({ price: this.units.tick, quantity: this.units.lot });
  }

  edit() {
    this.editor = {};
    for (const [name, increment] of this.increments) {
      const value = increment.format(this.order[name]);
      const input = (this.editor[name] = element("input", { value, inputmode: "decimal", "aria-label": `New ${name}` }));
      input.addEventListener("input", () => input.setCustomValidity(""));
      this.cells[name].replaceChildren(input);
    }
    this.draw();
    this.editor.price.focus();
    this.editor.price.select();
  }

  stopEditing() {
    if (this.node.contains(document.activeElement)) this.node.focus();
    this.editor = null;
    this.draw();
  }

  async save() {
    const change = {};
    for (const [name, increment] of this.increments) {
      const input = this.editor[name];
      try {
        if (input.value !== input.defaultValue) change[name] = increment.parse(input.value, name);
      } catch (error) {
        if (!(error instanceof OffIncrement)) throw error;
        input.setCustomValidity(error.message);
        return input.reportValidity();
      }
    }
    if (Object.keys(change).length === 0 || (await this.commands.amend(this.account, this.order, change))) this.stopEditing();
  }
}

/** Write an order into the cells of a row, except for those named in `skipped`. */
function showOrder(row, order, units, skipped = []) {
  const texts = {
    time: order.created_ms ? moment(order.created_ms) : "–",
    pair: order.pair,
    side: SIDES[order.side],
    type: TYPES[typeOf(order)].name,
    price: order.price ? units.tick.show(order.price) : "Market",
    quantity: order.funds ? fundsOf(order, units) : units.lot.show(order.quantity),
    filled: units.lot.show(order.filled),
    conditions: capitalised(conditions(order, units).join(", ")),
  };
  for (const name of skipped) delete texts[name];
  writeCells(row, texts);
  mark(row.node, "side", order.side);
}
