// The tabs of the administration. Each is a function of the Desk (admin.js) that returns:
//
//   title      the label of the tab
//   tools      filters and buttons above the tables
//   tables     for each table, its headers by the names of its cells; `actions` is the most buttons in a row
//   read(at)   returns {rows, next, notes, none}: the rows of each table, `at` of the next page, sentences above the tables,
//              and the text without rows. A row has the texts of its cells, `actions` by their labels, and `isAlarming`.
//   isCostly   it is read only when it is chosen or a filter changes

import { notify } from "./controls.js";
import { amount, Increment, MAX_UNITS, OffIncrement, separated, unitsOf } from "./decimals.js";
import { element, moment, write } from "./elements.js";
import { isOfNode, randomKey } from "./session.js";
import { downloadCsv } from "./statement.js";
import { capitalised, inWords, since } from "./words.js";

const PAGE_ROWS = 50;
const WEAK = { consistency: "weak" }; // this node has applied the user's commands, and answers without a leader too

const input = (name, attributes = {}) => element("input", { name, autocomplete: "off", autocapitalize: "off", spellcheck: false, ...attributes });
const search = (name, label) => input(name, { type: "search", placeholder: label, "aria-label": label });
const checkbox = (name) => input(name, { type: "checkbox" });
const labelled = (text, field) => (field.type === "checkbox" ? element("label", { class: "check" }, field, text) : element("label", {}, text, field));
const spaced = (name) => name.replaceAll("_", " ");
const rate = (millionths) => `${millionths / 10_000} %`;

function button(label, act) {
  const made = element("button", { type: "button" }, label);
  made.addEventListener("click", act);
  return made;
}

/** Run an action of the user, and report a failure of its queries. */
async function reporting(about, act) {
  try {
    await act();
  } catch (error) {
    if (!isOfNode(error)) throw error;
    notify(`${about}: ${inWords(error)}`, "bad");
  }
}

function members({ group }) {
  const row = ({ name, role, heard, term, commit, lag, status }) => {
    const faults = heard ? faultsOf(status ?? {}) : ["no answer"];
    const health = faults.join(", ") || (status ? "healthy" : "connected; this page cannot ask it directly");
    const filled = status ? `${Math.round(100 * status.book_filled)} %` : "–";
    const [shownTerm, shownCommit, shownLag] = [term, commit, lag].map((value) => separated(String(value ?? "–")));
    return { name, type: capitalised(spaced(role)), status: capitalised(health), term: shownTerm, commit: shownCommit, lag: shownLag, filled, isAlarming: faults.length > 0 };
  };
  return {
    title: "Members",
    tables: [{ name: "Member", type: "Role", status: "Health", term: "Term", commit: "Commit", lag: "Lag", filled: "Book memory" }],
    read: () => ({ rows: [group.seen.members.map(row)], notes: [!group.seen.leader && "The group has no leader."], none: "This node is not a member of a group." }),
  };
}

/** Return what is wrong in a node's answer to /v1/group. */
function faultsOf({ phase = "member", disk = "ok", waits_for: waitsFor, name_refused: nameRefused, book_filled: filled }) {
  return [phase !== "member" && phase, waitsFor, nameRefused, disk !== "ok" && `disk: ${spaced(disk)}`, filled >= 1 && "the book is full"].filter(Boolean);
}

function pairs(desk) {
  const text = search("pair", "Search pairs");
  let allHalted = false;
  const all = button("Halt all", () => (allHalted ? resume : halt)(desk, "/v1", "all pairs"));
  const row = ({ pair, tick, quote }) => ({
    name: pair.pair,
    status: pair.delisted ? "Delisted" : pair.halted ? "Halted" : allHalted ? "Halted with all pairs" : "Trading",
    last: pair.last_price ? `${tick.show(pair.last_price)} ${quote}` : "–",
    tick: pair.tick,
    lot: pair.lot,
    fee: `${rate(pair.maker_fee)} / ${rate(pair.taker_fee)}`,
    isAlarming: !pair.delisted && (pair.halted || allHalted),
    actions: pair.delisted ? {} : { [pair.halted ? "Resume" : "Halt"]: () => (pair.halted ? resume : halt)(desk, `/v1/pairs/${pair.pair}`, pair.pair) },
  });
  return {
    title: "Pairs",
    tools: desk.mayChange ? [text, all] : [text],
    tables: [{ name: "Pair", status: "Status", last: "Last price", tick: "Tick", lot: "Lot", fee: "Maker / taker fee", actions: 1 }],
    async read(at = 0) {
      const answer = await desk.get("/v1/pairs", WEAK);
      const found = answer.pairs.filter(({ pair }) => pair.toUpperCase().includes(text.value.trim().toUpperCase()));
      allHalted = answer.halted;
      write(all, allHalted ? "Resume all" : "Halt all");
      const end = at + PAGE_ROWS;
      return { rows: [found.slice(at, end).map(unitsOf).map(row)], next: end < found.length && end, none: "No pairs found." };
    },
  };
}

async function halt(desk, path, what) {
  const cancel = checkbox("cancel");
  if (!(await desk.confirm(`Halt ${what}?`, "New orders and amendments are rejected. Cancels still work.", "Halt", labelled("Also cancel all open orders", cancel)))) return;
  await desk.post(`${path}/halt`, { cancel: cancel.checked }, `Trading in ${what}`, "halted");
}

async function resume(desk, path, what) {
  const why = "A pair trades again when neither it nor the whole venue is halted.";
  if (await desk.confirm(`Resume ${what}?`, why, "Resume")) await desk.post(`${path}/resume`, undefined, `Halt of ${what}`, "ended");
}

function accounts(desk) {
  const prefix = search("prefix", "Name starts with"), suspended = checkbox("suspended");
  const depositButton = button("Deposit", () => reporting("Deposit", () => deposit(desk)));
  const row = ({ trader, is_closed: isClosed, open_orders: orders, suspension, balances }) => {
    const sums = (part) => balances.filter((one) => BigInt(one[part]) > 0n).map((one) => `${amount(one[part], one.decimals)} ${one.asset}`).join("\n") || "–";
    const frozen = suspension?.freeze_withdrawals ? ", withdrawals frozen" : "";
    const change = () => suspend(desk, trader, suspension);
    return {
      name: trader,
      status: isClosed ? `Closed${frozen}` : suspension ? `Suspended ${since(suspension.since_ms)}${frozen}\n${suspension.reason}` : "Active",
      money: sums("free"),
      held: desk.pairs.hasAccounts ? sums("held") : "",
      orders: separated(String(orders)),
      isAlarming: Boolean(suspension),
      actions: suspension ? { Change: change, Reinstate: () => reinstate(desk, trader) } : { Suspend: change },
    };
  };
  const money = desk.pairs.hasAccounts ? { money: "Available", held: "Held" } : {};
  return {
    title: "Accounts",
    tools: [prefix, labelled("Suspended only", suspended), desk.mayChange && desk.pairs.hasAccounts ? depositButton : ""],
    tables: [{ name: "Trader", status: "Status", ...money, orders: "Open orders", actions: 2 }],
    async read(after) {
      const { traders, next } = await desk.get("/v1/traders", { ...WEAK, prefix: prefix.value.trim(), suspended: suspended.checked, limit: PAGE_ROWS, after });
      const notes = [!desk.pairs.hasAccounts && "This group has no accounts, so traders have no balances."];
      return { rows: [traders.map(row)], next, notes, none: prefix.value ? "No traders found. Upper and lower case differ." : "No traders found." };
    },
  };
}

/** `before` is the trader's present suspension, or null. */
async function suspend(desk, trader, before) {
  const reason = input("reason", { maxlength: 200, value: before?.reason ?? "" }), freeze = checkbox("freeze"), cancel = checkbox("cancel");
  freeze.checked = Boolean(before?.freeze_withdrawals);
  const fields = [labelled("Reason, which the trader can read", reason), labelled("Also cancel all open orders", cancel)];
  if (desk.pairs.hasAccounts) fields.push(labelled("Also freeze withdrawals", freeze));
  if (!(await desk.confirm(`Suspend ${trader}?`, "New orders and amendments are rejected. Open orders can still trade.", "Suspend", ...fields))) return;
  await desk.post("/v1/suspend", { trader, reason: reason.value, cancel: cancel.checked, freeze_withdrawals: freeze.checked }, trader, "suspended");
}

async function reinstate(desk, trader) {
  const why = "The trader can place orders again, and frozen withdrawals can be paid out.";
  if (await desk.confirm(`Reinstate ${trader}?`, why, "Reinstate")) await desk.post("/v1/reinstate", { trader }, trader, "reinstated");
}

/** Ask for a deposit until it is valid and confirmed, or given up. The confirmation says if the name has no account. */
async function deposit(desk) {
  const name = input("trader"), sum = input("amount", { inputmode: "decimal" }), reason = input("reason", { maxlength: 200 });
  const reference = input("reference", { maxlength: 128, value: `page-${randomKey().slice(0, 16)}` });
  const paid = input("paid", { type: "datetime-local", step: 1 }); // no default, because a repeat needs the same time
  const assets = element("select", { name: "asset" }, ...["", ...Object.keys(desk.pairs.decimals).sort()].map((asset) => element("option", {}, asset)));
  const problem = element("p", { class: "error", role: "alert" });
  const labels = { Trader: name, Asset: assets, Amount: sum, "Reference of the payment": reference, "Time of the payment, in your time zone": paid, "Reason, which the trader can read": reason };
  const fields = Object.entries(labels).map(([text, field]) => labelled(text, field));
  while (await desk.confirm("Deposit", "A repeat with the same reference and time changes nothing.", "Continue", ...fields, problem)) {
    const trader = name.value.trim(), asset = assets.value;
    let units;
    try {
      if (!trader || !asset) throw new OffIncrement(`The ${trader ? "asset" : "trader"} is missing.`);
      if (!paid.value) throw new OffIncrement("The time of the payment is missing.");
      units = new Increment(amount(1, desk.pairs.decimals[asset])).parseUnits(sum.value, "amount", 2n ** 62n - 1n);
    } catch (error) {
      if (!(error instanceof OffIncrement)) throw error;
      write(problem, error.message);
      continue;
    }
    write(problem, "");
    const { has_account: isKnown, is_closed: isClosed } = await desk.get("/v1/account", { trader });
    const what = `${desk.pairs.money(units, asset)} to ${trader}`;
    const without = isClosed ? "is closed: the money can only be moved or paid back" : "has no account. Check the spelling: this deposit would open one";
    const why = isKnown ? "The trader can spend it at once." : `“${trader}” ${without}.`;
    if (!(await desk.confirm(`Deposit ${what}?`, why, isKnown || isClosed ? "Deposit" : "Open account and deposit"))) continue;
    const body = { trader, asset, amount: String(units), reference: reference.value.trim(), reason: reason.value, time_ms: Date.parse(paid.value) };
    return desk.post("/v1/deposits", body, `${what} (${body.reference})`, "deposited");
  }
}

/** It has no buttons: only the wallet has the record of what it has paid (docs/venue/money.md). */
function withdrawals(desk) {
  const trader = search("trader", "Exact name of a trader");
  const row = (one) => ({
    name: one.trader,
    status: one.frozen ? "Frozen" : one.halted ? "Halted" : one.payable ? "Payable" : "Not payable yet",
    conditions: one.reference,
    amount: desk.pairs.money(one.amount, one.asset),
    requested: moment(one.time_ms),
    isAlarming: one.frozen,
  });
  return {
    title: "Withdrawals",
    tools: [trader],
    tables: [{ name: "Trader", status: "Status", conditions: "Reference", amount: "Amount", requested: "Requested" }],
    async read(after) {
      const { withdrawals: open, more } = await desk.get("/v1/withdrawals", { trader: trader.value.trim(), limit: PAGE_ROWS, after });
      return { rows: [open.map(row)], next: more && String(open.at(-1).sequence), none: "No open withdrawals." };
    },
  };
}

function audit(desk) {
  const principal = search("principal", "Done by"), trader = search("trader", "Trader");
  const row = ({ time_ms: time, principal: by, event, detail }) => ({
    name: capitalised(event === "transferred" ? `${detail.type} ${detail.status}` : spaced(event)),
    status: by || "the group",
    conditions: shownOf(detail).map(([key, value]) => `${spaced(key)}: ${detailInWords(key, value, detail, desk.pairs)}`).join(" · "),
    when: moment(time),
  });
  return {
    title: "Audit trail",
    tools: [principal, trader],
    tables: [{ name: "Event", status: "Done by", conditions: "Details", when: "Time" }],
    async read(before) {
      const query = { principal: principal.value.trim(), trader: trader.value.trim(), limit: PAGE_ROWS, before };
      const { records, more, gaps } = await desk.get("/v1/history/audit", query);
      const notes = [gaps > 0 && "The history has gaps, so some records may be missing."];
      return { rows: [records.map(row).reverse()], next: more && String(records[0].sequence), notes, none: "No records found. The filters take exact names." };
    },
  };
}

/** Return the entries of a record's details that are neither empty nor in another column. */
function shownOf({ is_new: _isNew, ...detail }) {
  const { type, trader, amount: units, is_credit: credited, reference, reason } = detail;
  const shown = reference ? { [type === "move" ? (credited ? "to" : "from") : "trader"]: trader, amount: units, reference, reason } : detail;
  return Object.entries(shown).filter(([, value]) => value !== "" && value !== null);
}

/** Prices stay in ticks, because a pair that was listed again may have had another tick at that time. */
function detailInWords(key, value, { asset, pair = "" }, pairs) {
  const of = { amount: asset, min_value: pair.split("/")[1], max_value: pair.split("/")[1] }[key];
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "object" || /\s/.test(value)) return JSON.stringify(value); // a reason can't pass for further details
  if (value === Number(MAX_UNITS) || (key === "max_value" && Number(value) === 0)) return "none";
  if (of in pairs.decimals) return pairs.money(value, of);
  if (key.endsWith("_fee")) return rate(value);
  return `${value}${key.endsWith("price") ? " ticks" : key.endsWith("quantity") ? " lots" : ""}`;
}

function report(desk) {
  const here = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const zones = [...new Set(["UTC", here, ...Intl.supportedValuesOf("timeZone")])];
  const zone = element("select", { name: "zone", "aria-label": "Time zone" }, ...zones.map((name) => element("option", {}, name)));
  const day = input("day", { type: "date", "aria-label": "Day", value: new Date().toISOString().slice(0, 10) });
  const query = () => ({ ...(day.value && { day: day.value }), zone: zone.value });
  const row = ({ pair, asset, ...figures }) => ({
    ...Object.fromEntries(Object.entries(figures).map(([key, value]) => [key, separated(String(value ?? "–"))])),
    name: pair ?? asset,
    isAlarming: Boolean(Number(figures.difference)),
  });
  const flows = { name: "Asset", opening: "Opening", deposits: "Deposits", withdrawals: "Withdrawals" };
  return {
    title: "Report",
    isCostly: true,
    tools: [day, zone, button("Download CSV", () => reporting("Report", () => downloadCsv(desk.session, "report", query())))],
    tables: [
      { caption: "Trading", name: "Pair", trades: "Trades", quantity: "Volume", value: "Turnover", base_fees: "Fees in base", quote_fees: "Fees in quote" },
      { caption: "Supply", ...flows, closing: "Closing", difference: "Difference to the group" },
      { caption: "Fee account", ...flows, moves: "Moves", trades: "Trades", fees: "Fees", closing: "Closing", difference: "Difference to the group" },
    ],
    async read() {
      const answer = await desk.get("/v1/history/report", query());
      const verdict = `${answer.day}, ${answer.zone}: ${answer.reconciled ? "reconciled" : "not reconciled"} with the group at index ${answer.index}.`;
      const notes = [verdict, ...answer.notes.map(({ message }) => `${capitalised(message)}.`)];
      return { rows: [answer.pairs, answer.supply, answer.fee_account].map((list) => list.map(row)), notes, none: "No trades or balances on this day." };
    },
  };
}

export const TABS = { members, pairs, accounts, withdrawals, audit, report };
