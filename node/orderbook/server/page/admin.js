// The view for administrators and auditors, which replaces the market while it is open. Only their browsers load it.

import { TABS } from "./admin_tabs.js";
import { connectTabs } from "./controls.js";
import { byId, element, labelledCells, mark, Rows, write, writeCells } from "./elements.js";
import { Poller } from "./pacing.js";
import { isOfNode } from "./session.js";
import { inWords } from "./words.js";

const EVERY_MS = 2000;
const MARKET_PARTS = ["skip", "pair", "views", "market", "trade-bar"];

export class Administration {
  constructor(page) {
    this.page = page;
    this.view = null; // {node, title, poller} while it is open
    this.button = element("button", { id: "admin-open", type: "button", "data-key": "a" }, "Admin");
    this.button.addEventListener("click", () => this.show(this.view === null));
    byId("access-open").before(this.button);
    document.head.append(element("link", { rel: "stylesheet", href: "/page/admin.css" }));
  }

  /** Offer the view or not. It is withdrawn at each change of the token, so that no data or button of the old one stays. */
  offer(isOffered) {
    this.button.hidden = !isOffered;
    if (this.view !== null && !isOffered) this.show(false);
  }

  show(isOpen) {
    this.view?.poller.close();
    this.view?.node.remove();
    this.view?.title.remove();
    this.view = isOpen ? this.open() : null;
    for (const id of MARKET_PARTS) byId(id).hidden = isOpen;
    mark(document.body, "admin", String(isOpen));
    write(this.button, isOpen ? "Market" : "Admin");
    this.page.drawAll();
  }

  open() {
    const desk = new Desk(this.page, () => shown().reload());
    const panels = Object.entries(TABS).map(([name, make]) => new Panel(`admin-${name}`, make(desk), desk));
    const shown = () => panels.find(({ node }) => !node.hidden);
    const tabs = panels.map(({ tab }) => tab);
    const list = element("div", { class: "tabs", role: "tablist", "aria-labelledby": "admin-title" }, ...tabs);
    const section = element("section", { class: "account" }, element("div", { class: "top" }, list), ...panels.map(({ node }) => node));
    const node = element("main", { id: "admin" }, section);
    const title = element("h2", { id: "admin-title" }, desk.mayChange ? "Administration" : "Audit");
    byId("market").after(node);
    byId("pair").after(title);
    connectTabs(tabs, () => shown().reload());
    tabs[0].focus();
    return { node, title, poller: new Poller(() => shown().poll(), EVERY_MS) };
  }
}

/** The data and the commands that the tabs use. */
class Desk {
  /** `reload()` reads the visible tab again. */
  constructor({ session, group, pairs, commands, who }, reload) {
    Object.assign(this, { session, group, pairs, commands, reload, name: who.name, mayChange: who.role === "admin" });
  }

  /** Send a query without its empty parameters. Unlike Session.get, a failure of the history doesn't leave the node. */
  get(path, query = {}) {
    const given = new URLSearchParams(Object.entries(query).filter(([, value]) => value));
    return this.session.ask(this.session.nodes.current, `${path}?${given}`);
  }

  /** Return whether the user agrees. `yes` is the label of the button. */
  confirm(title, why, yes, ...fields) {
    return this.commands.question.ask(title, why, yes, "Back", ...fields);
  }

  /** Execute a command at most once, and report its outcome as "`about`: `done`." */
  async post(path, body, about, done) {
    const sender = { name: this.name, execute: (...request) => this.session.execute(...request) };
    await this.commands.sendAndNotify(sender, ["POST", path, body], { about, done });
    this.pairs.wake();
    this.reload();
  }
}

/** A tab with its filters, its tables and the buttons that turn their pages. admin_tabs.js describes `content`. */
class Panel {
  constructor(id, content, desk) {
    this.content = content;
    this.starts = [undefined]; // where the visible page and those before it start
    this.asked = this.answered = 0; // numbers of queries
    this.tables = content.tables.map((columns, place) => new Table(`${id}-${place}`, columns, desk.mayChange));
    this.notes = element("div", { class: "notes", role: "status" });
    this.empty = element("p", { class: "note" }, "Loading…");
    this.turners = ["Previous", "Next"].map((label) => element("button", { type: "button" }, label));
    this.turners[0].addEventListener("click", () => this.starts.length > 1 && this.turn(this.starts.slice(0, -1)));
    this.turners[1].addEventListener("click", () => this.next && this.turn([...this.starts, this.next]));
    this.place = element("span", { class: "hint" });
    this.pager = element("div", { class: "pager", hidden: "" }, this.turners[0], this.place, this.turners[1]);
    const tools = element("div", { class: "tools" }, ...(content.tools ?? []));
    tools.addEventListener(content.isCostly ? "change" : "input", () => this.turn([undefined]));
    this.scroll = element("div", { class: "scroll", tabindex: 0, role: "group", "aria-labelledby": `${id}-tab` });
    this.scroll.append(this.notes, ...this.tables.map(({ node }) => node), this.empty);
    this.tab = element("button", { id: `${id}-tab`, type: "button", role: "tab", "aria-controls": id }, content.title);
    this.node = element("div", { id, role: "tabpanel", "aria-labelledby": `${id}-tab` }, tools, this.scroll, this.pager);
  }

  turn(starts) {
    Object.assign(this, { starts, next: null });
    this.scroll.scrollTop = 0;
    if (this.content.isCostly) this.draw({ none: "Loading…" });
    this.reload();
  }

  async poll() {
    if (!this.content.isCostly && this.answered === this.asked) await this.reload();
  }

  async reload() {
    const number = ++this.asked;
    let answer;
    try {
      answer = await this.content.read(this.starts.at(-1));
    } catch (error) {
      if (!isOfNode(error)) throw error;
      answer = { none: inWords(error) };
    }
    if (number !== this.asked) return; // the filters or the page have changed
    this.answered = number;
    this.draw(answer);
  }

  draw({ rows = [], next = null, notes = [], none }) {
    this.next = next;
    this.tables.forEach((table, place) => table.draw(rows[place] ?? []));
    write(this.empty, rows.flat().length === 0 ? none : "");
    write(this.notes, notes.filter(Boolean).join("\n"));
    this.pager.hidden = this.starts.length === 1 && !next;
    write(this.place, `Page ${this.starts.length}`);
    this.turners[0].ariaDisabled = this.starts.length === 1; // a disabled button would lose the focus
    this.turners[1].ariaDisabled = !next;
  }
}

class Table {
  constructor(id, { caption, actions = 0, ...columns }, mayChange) {
    const buttons = mayChange ? actions : 0;
    const headers = Object.entries(columns).map(([name, text]) => element("th", { scope: "col", class: name }, text));
    if (buttons > 0) headers.push(element("th", { scope: "col", class: "actions" }, element("span", { class: "unseen" }, "Actions")));
    const head = element("thead", {}, element("tr", {}, ...headers));
    this.node = element("table", { id, hidden: "" }, caption ? element("caption", {}, caption) : "", head, element("tbody"));
    this.rows = new Rows(this.node.tBodies[0], () => this.makeRow(buttons), showRow);
  }

  makeRow(buttons) {
    const row = labelledCells(this.node);
    row.buttons = Array.from({ length: buttons }, () => element("button", { type: "button" }));
    row.actions?.append(...row.buttons);
    return row;
  }

  draw(items) {
    this.node.hidden = items.length === 0;
    this.rows.draw(items);
  }
}

function showRow(row, { actions = {}, isAlarming = false, ...texts }) {
  writeCells(row, texts);
  mark(row.node, "alarming", String(isAlarming));
  row.buttons.forEach((button, place) => {
    const [label, act] = Object.entries(actions)[place] ?? [""];
    write(button, label);
    Object.assign(button, { hidden: !act, onclick: act, ariaLabel: `${label}: ${texts.name}` });
  });
}
