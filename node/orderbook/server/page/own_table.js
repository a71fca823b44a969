// The table of open orders. The row of a closed order stays for a moment, so that a click can't cancel another order that
// has just moved there.

import { byId, cells, element, mark, write } from "./elements.js";
import { describe } from "./words.js";

const CLOSED_MS = 3000; // how long the row of a closed order stays
const SETTLING_MS = 500; // clicks are ignored for this time after rows have moved
const POINTER = matchMedia("(hover: hover)"); // on touch screens, the last touched element counts as hovered

export class OwnTable {
  /** `onCancel(order)` is called when the button of an order is pressed. */
  constructor(onCancel) {
    this.onCancel = onCancel;
    this.empty = byId("own-empty");
    this.count = byId("own-count");
    this.body = byId("own").tBodies[0];
    this.region = this.body.closest(".scroll");
    this.rows = new Map(); // id -> row, in display order
    this.moved = -Infinity;
  }

  /** `cancelling` are the ids of orders whose cancellation has no answer yet. `none` is the text of an empty table. */
  draw(market, cancelling, none, now) {
    if (this.market !== market) this.remove([...this.rows.keys()], now);
    this.market = market;
    const orders = market.own.of(market.pair.pair);
    for (const order of orders) {
      if (!this.rows.has(order.id)) this.add(order.id);
      this.show(this.rows.get(order.id), order, cancelling.has(order.id));
    }
    const stay = POINTER.matches && this.body.matches(":hover"); // nothing moves under a pointer
    const over = [...this.rows].filter(([id, row]) => {
      const order = market.own.find(id);
      if (order?.end !== undefined) this.close(row, order.end, now);
      return order === undefined || (!stay && now - row.closed > CLOSED_MS);
    });
    this.remove(over.map(([id]) => id), now);
    this.empty.hidden = this.rows.size > 0;
    write(this.empty, none);
    this.count.hidden = orders.length === 0;
    write(this.count, String(orders.length));
  }

  add(id) {
    const row = cells(["side", "price", "open", "quantity", "id", "cancel"], ["quantity", "id"]);
    row.node.tabIndex = -1; // receives the focus when its button is hidden
    row.button = element("button", { type: "button" }, "Cancel");
    row.end = element("span", { hidden: "" });
    row.cancel.append(row.button, row.end);
    row.button.addEventListener("click", ({ detail, timeStamp }) => {
      const isKey = detail === 0;
      if (isKey || timeStamp - this.moved > SETTLING_MS) this.onCancel(row.order);
    });
    this.rows.set(id, row);
    this.body.append(row.node);
  }

  show(row, order, isCancelling) {
    const { tick, lot } = this.market;
    Object.assign(row, { order, closed: Infinity });
    write(row.side, order.side === "bid" ? "Buy" : "Sell");
    write(row.price, tick.format(order.price));
    write(row.open, lot.format(order.open));
    write(row.quantity, lot.format(order.quantity));
    write(row.id, String(order.id));
    mark(row.node, "side", order.side);
    row.button.hidden = false;
    row.end.hidden = true;
    row.button.setAttribute("aria-disabled", String(isCancelling)); // a disabled button would lose the focus
    row.button.setAttribute("aria-label", `Cancel: ${describe({ ...order, quantity: order.open }, this.market)}`);
  }

  close(row, end, now) {
    write(row.end, end);
    if (row.closed < Infinity) return;
    row.closed = now;
    row.end.hidden = false;
    if (document.activeElement === row.button) row.node.focus();
    row.button.hidden = true;
  }

  remove(ids, now) {
    for (const id of ids) {
      const { node } = this.rows.get(id);
      if (node.contains(document.activeElement)) (node.nextSibling ?? node.previousSibling ?? this.region).focus();
      node.remove();
      this.rows.delete(id);
      this.moved = now;
    }
  }
}
