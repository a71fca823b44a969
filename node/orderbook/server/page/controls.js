// The controls that all panels share: tabs, keyboard shortcuts, notifications, confirmations and the token.

import { byId, element, mark, write } from "./elements.js";

const SHOWN_MS = 6000;
const KEPT = 20;
const READING_MS = 500; // an earlier click after the question appears is probably the second one of a double click
const ROLES = ["observer", "trader", "gateway", "frontend", "wallet", "auditor", "admin"];

/** Connect tabs, dialogs without data, and shortcuts. A shortcut presses the element that has its key in `data-key`.
 *  `onShown()` is called when another panel has become visible. */
export function connectNavigation(onShown) {
  for (const list of document.querySelectorAll("[role=tablist]")) connectTabs([...list.children], onShown);
  const views = [...byId("views").children]; // a phone shows one section at a time
  for (const button of views) {
    button.addEventListener("click", () => {
      document.body.dataset.view = button.value;
      for (const other of views) other.setAttribute("aria-pressed", String(other === button));
      onShown();
    });
  }
  for (const button of document.querySelectorAll("[data-opens]")) {
    button.addEventListener("click", () => byId(button.dataset.opens).showModal());
  }
  byId("skip").addEventListener("click", () => byId("market").focus());
  document.addEventListener("keydown", pressShortcut);
}

/** Give the space of the price chart to the other panels. */
export function hidePriceChart() {
  mark(document.body, "candles", "false");
  byId("price-tab").hidden = true;
  byId("depth-tab").click();
  if (document.body.dataset.view === "chart") byId("views").querySelector("[value=book]").click();
}

export function connectTabs(tabs, onShown) {
  const select = (chosen) => {
    for (const tab of tabs) {
      tab.setAttribute("aria-selected", String(tab === chosen));
      tab.tabIndex = tab === chosen ? 0 : -1;
      byId(tab.getAttribute("aria-controls")).hidden = tab !== chosen;
    }
  };
  for (const tab of tabs) {
    tab.addEventListener("click", () => {
      select(tab);
      onShown();
    });
    tab.addEventListener("keydown", ({ key }) => {
      const shown = tabs.filter(({ hidden }) => !hidden);
      const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
      if (step === undefined) return;
      const next = shown.at((shown.indexOf(tab) + step) % shown.length);
      next.focus();
      next.click();
    });
  }
  select(tabs[0]);
}

/** Shortcuts are off in fields, so that a slip while typing a quantity can't change the side. Escape leaves a field. */
function pressShortcut(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || event.repeat || document.querySelector("dialog[open]")) return;
  if (event.target.matches("select, input:not([type=radio], [type=checkbox])")) {
    if (event.key === "Escape") event.target.blur();
    return;
  }
  const target = [...document.querySelectorAll("[data-key]")].find(({ dataset }) => dataset.key === event.key.toLowerCase());
  if (target === undefined || target.closest("[hidden]") || !byId("shortcuts-on").checked) return;
  event.preventDefault();
  target.click();
}

/** Show a notification and return its element. The kind "good" disappears by itself; "bad" stays until it is dismissed. */
export function notify(sentence, kind = "good") {
  const list = byId("notifications");
  const close = element("button", { type: "button", class: "close", "aria-label": "Dismiss" }, "×");
  const item = element("div", { "data-kind": kind }, element("p", {}, sentence), close);
  close.addEventListener("click", () => item.remove());
  if (kind === "good") setTimeout(() => (item.hidden = true), SHOWN_MS);
  list.prepend(item);
  list.querySelectorAll(`[data-kind=${kind}]`)[KEPT]?.remove();
  return item;
}

export class Question {
  constructor() {
    this.dialog = byId("question");
    this.answer = () => {};
    byId("question-yes").addEventListener("click", ({ timeStamp }) => {
      if (timeStamp - this.askedAt >= READING_MS) this.close(true);
    });
    byId("question-no").addEventListener("click", () => this.close(false));
    byId("question-fields").addEventListener("keydown", (event) => {
      if (event.key !== "Enter" || event.repeat || !event.target.matches("input")) return;
      event.preventDefault(); // or the key would also press the button that gets the focus next
      this.close(true);
    });
    this.dialog.addEventListener("cancel", () => this.close(false));
  }

  /** Return whether the user agrees. `yes` and `no` are the labels of the buttons. The caller reads its `fields` afterwards. */
  ask(title, why, yes, no, ...fields) {
    this.close(false);
    byId("question-fields").replaceChildren(...fields);
    for (const [part, text] of Object.entries({ title, why, yes, no })) write(byId(`question-${part}`), text);
    this.dialog.showModal();
    (byId("question-fields").querySelector("input:not([type=checkbox])") ?? byId("question-no")).focus();
    this.askedAt = performance.now();
    return new Promise((resume) => (this.answer = resume));
  }

  close(agreed) {
    this.dialog.close();
    this.answer(agreed);
  }
}

/** Return {name, role} from the claims of a token, which only the nodes verify. Without a token, it depends on `auth`. */
export function holder(token, auth) {
  if (token === null) return auth === "none" ? { name: "admin", role: "admin" } : { name: "", role: "observer" };
  try {
    const [, claims] = token.split(".");
    const bytes = Uint8Array.from(atob(claims.replace(/-/g, "+").replace(/_/g, "/")), (char) => char.charCodeAt(0));
    const { sub, role } = JSON.parse(new TextDecoder().decode(bytes));
    return { name: String(sub), role: ROLES.includes(role) ? role : "observer" };
  } catch {
    return null; // not a token
  }
}

/** Return the token with which a client acts as a trader in a group without authentication. It has no signature. */
function unsigned(name) {
  const encode = (part) => btoa(String.fromCharCode(...new TextEncoder().encode(JSON.stringify(part))));
  const parts = [{ alg: "none" }, { sub: name, role: "trader" }].map(encode);
  return `${parts.join(".")}.`.replace(/\+/g, "-").replace(/\//g, "_").replace(/=/g, "");
}

/** Asks for a token, or for the name of a trader if the group has no authentication. The token stays in memory, or in the
 *  session storage of this tab if the user wants to keep it. */
export class AccessDialog {
  /** `use(token, keep)` is called with a new token, or with null to use none. */
  constructor(session, use) {
    const dialog = byId("access"), field = byId("token"), error = byId("token-error");
    this.session = session;
    byId("trader-form").addEventListener("submit", () => {
      const name = byId("trader-name").value.trim();
      use(["", "admin"].includes(name) ? null : unsigned(name), true);
    });
    byId("trader-close").addEventListener("click", () => byId("trader").close());
    byId("access-open").addEventListener("click", () => {
      if (this.isOpen) {
        byId("trader-name").value = "";
        return byId("trader").showModal();
      }
      error.hidden = true;
      byId("token-keep").checked = session.kept;
      const who = session.token === null ? null : holder(session.token, "tokens");
      write(byId("access-now"), who === null ? "No token is in use." : `In use: ${who.name}, ${who.role}.`);
      byId("token-forget").disabled = session.token === null;
      dialog.showModal();
      field.focus();
    });
    byId("access-form").addEventListener("submit", (event) => {
      const token = field.value.trim();
      if (token === "" || /[^\w.-]/.test(token) || holder(token, "tokens") === null) {
        event.preventDefault();
        write(error, "This is not a token. A token has three parts of letters and digits, separated by points.");
        error.hidden = false;
        return;
      }
      field.value = "";
      use(token, byId("token-keep").checked);
    });
    byId("token-forget").addEventListener("click", () => {
      use(null, false);
      dialog.close();
    });
    byId("access-close").addEventListener("click", () => dialog.close());
    dialog.addEventListener("close", () => {
      field.value = "";
    });
  }

  /** `isOpen` is whether the group has no authentication. */
  draw(isOpen) {
    this.isOpen = isOpen;
    const { token } = this.session, label = isOpen ? "Trader" : "Token";
    write(byId("access-open"), token === null ? label : `${label}: ${holder(token, "tokens")?.name}`);
  }
}
