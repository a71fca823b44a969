// The page: it follows a group, a market and the user's account, and redraws the panels whose data has changed.

import { Account, NO_ACCOUNT } from "./account.js";
import { AccountPanel } from "./account_panel.js";
import { BookTable } from "./book_table.js";
import { CandleChart, DepthChart } from "./charts.js";
import { Commands } from "./commands.js";
import { AccessDialog, connectNavigation, hidePriceChart, holder, notify } from "./controls.js";
import { byId, mark, write } from "./elements.js";
import { GroupWatch } from "./group_watch.js";
import { Market, NO_MARKET, Pairs } from "./market.js";
import { OrderForm } from "./order_form.js";
import { Frames } from "./pacing.js";
import { Nodes, Session } from "./session.js";
import { Members, Tape } from "./tables.js";
import { drawLastPrice, drawStatistics, PairSearch } from "./ticker.js";
import { fillNews, HISTORY_NOTES, inWords, orderNews, percent, since, suspensionNotice } from "./words.js";

const PANELS = { Book: 100, Trades: 100, Chart: 250, Statistics: 500, Account: 100, State: 0 }; // least ms between two draws
const TRADERS = ["trader", "admin"], AUDITORS = ["auditor", "admin"]; // roles
const CLOCK_EVERY_MS = 1000;

class Page {
  constructor(session) {
    this.session = session;
    this.frames = new Frames();
    this.draws = Object.fromEntries(Object.keys(PANELS).map((name) => [name, (now) => this[`draw${name}`](now)]));
    this.market = NO_MARKET;
    this.account = NO_ACCOUNT;
    this.interval = null; // of the candles, once the user has chosen one
    this.group = new GroupWatch(session, () => this.onGroup());
    this.pairs = new Pairs(session, () => this.admitted, () => this.follow());
    this.commands = new Commands(session, this.pairs);
    this.form = new OrderForm(this.pairs, this.commands);
    this.bookTable = new BookTable((price) => this.form.pick(price), () => this.redraw("Book"));
    this.accountPanel = new AccountPanel(session, this.pairs, this.commands, () => this.drawAccount(performance.now()));
    this.candleChart = new CandleChart((interval) => this.market.useInterval((this.interval = interval)), hidePriceChart);
    this.depthChart = new DepthChart();
    this.search = new PairSearch(() => this.drawStatistics());
    this.tape = new Tape();
    this.members = new Members();
    this.access = new AccessDialog(session, (token, keep) => this.useToken(token, keep));
    connectNavigation(() => this.drawAll());
    addEventListener("hashchange", () => this.follow());
    setInterval(() => this.redraw(...Object.keys(PANELS)), CLOCK_EVERY_MS); // time passes
    setInterval(() => drawLastPrice(this.market), CLOCK_EVERY_MS); // a hidden tab gets no frames
  }

  /** Return whether the nodes accept the token, or need none. */
  get admitted() {
    return this.group.seen !== null && this.group.refusal === null;
  }

  get who() {
    return this.admitted ? holder(this.session.token, this.group.seen.auth) : { name: "", role: "observer" };
  }

  /** Return the pair after # in the address, or else the first one. */
  get wanted() {
    this.first ??= [...this.pairs.units.values()].find(({ pair }) => !pair.delisted)?.pair.pair;
    return location.hash.slice(1).replace(/%2F/i, "/") || this.first;
  }

  useToken(token, keep) {
    this.session.use(token, keep);
    this.pairs.forget();
    byId("notifications").replaceChildren();
    this.use(NO_MARKET, NO_ACCOUNT); // hide what the new token may not see
    this.group.wake();
  }

  onGroup() {
    if (this.market === NO_MARKET) this.pairs.wake();
    this.redraw("State");
  }

  /** Follow the wanted pair and the token's trader. */
  follow() {
    if (!this.admitted || !this.pairs.known) return;
    const { session, pairs, who } = this;
    const pair = pairs.units.get(this.wanted)?.pair;
    let { market, account } = this;
    if (pair === undefined) market = NO_MARKET;
    else if (["pair", "tick", "lot", "revision"].every((key) => pair[key] === market.pair[key])) market.pair = pair;
    else market = new Market(session, pair, this.interval, (...news) => market === this.market && this.onMarket(...news));
    if (account === NO_ACCOUNT && market !== NO_MARKET && TRADERS.includes(who.role)) {
      account = new Account(session, who.name, pairs.hasAccounts, (news) => account === this.account && this.onAccount(news));
    }
    if (market !== this.market || account !== this.account) this.use(market, account);
    this.redraw("State", "Statistics");
  }

  use(market, account) {
    if (market !== this.market) this.market.close();
    if (account !== this.account) this.account.close();
    Object.assign(this, { market, account });
    this.form.use(market, account);
    this.drawAll(); // at once, so that a click can't pick a price of the previous pair
  }

  onMarket(what, fills = []) {
    this.account.fills.add(fills); // a quiet pair has older fills than the latest ones of all pairs
    if (what === "trades") this.redraw("Trades", "Chart", "Statistics");
    if (what === "book") this.redraw("Book", "Chart");
    if (what === "live" || !["live", "degraded"].includes(this.shown)) this.redraw("State");
  }

  onAccount({ orders = [], fills = [] }) {
    for (const sentence of [...fillNews(fills, this.pairs.units), ...orderNews(orders, this.pairs.units)]) notify(sentence);
    this.redraw("Account", "Book", "Chart", "State");
  }

  redraw(...panels) {
    for (const name of panels) this.frames.request(this.draws[name], PANELS[name]);
  }

  drawAll() {
    for (const draw of Object.values(this.draws)) draw(performance.now());
  }

  /** Return the text of an empty panel: `nothing` if the data is complete, otherwise why it is missing. */
  none(known, nothing) {
    if (known) return nothing;
    if (this.group.refusal !== null) return "Visible with a valid token only.";
    return this.pairs.known && this.market === NO_MARKET ? "No pair is selected." : "Loading…";
  }

  get noTrades() {
    const { known, all } = this.market.trades;
    return this.none(known, all ? "No trades yet." : "No trades known.");
  }

  drawBook(now) {
    const { book, tick, pair } = this.market;
    const resting = this.account.orders.of(pair.pair).filter(({ status, revision }) => status === "open" && revision === pair.revision);
    if (this.bookTable.draw(this.market, resting, now)) this.redraw("Book");
    const bid = book.bids.best, ask = book.asks.best;
    const missing = bid === ask ? "No orders" : ask === undefined ? "No asks" : "No bids";
    write(byId("middle"), bid && ask ? `Spread ${tick.show(ask - bid)} (${percent(ask - bid, ask, 3)})` : this.none(book.known, missing));
    this.form.draw();
  }

  drawTrades() {
    this.tape.draw(this.market, this.noTrades);
    drawLastPrice(this.market);
  }

  drawChart() {
    const { book, pair, trades, candles } = this.market;
    const showsDepth = byId("price-chart").hidden;
    byId("intervals").hidden = showsDepth;
    if (showsDepth) return this.depthChart.draw(this.market, this.none(book.known, "No orders"));
    this.candleChart.draw(this.market, this.account.orders.of(pair.pair).filter(({ revision }) => revision === pair.revision), this.noTrades);
    write(byId("candles-note"), candles.isStored || trades.since === null ? "" : `Complete ${since(trades.since)}`);
    const inFigures = this.pairs.statistics?.get(pair.pair)?.simulated;
    const note = `Pale candles are simulated${inFigures ? ", and count in the 24h figures" : ""}`;
    write(byId("simulated"), inFigures || candles.list[0]?.simulated ? note : "");
  }

  drawStatistics() {
    const { units, statistics } = this.pairs;
    drawStatistics(this.market, statistics?.get(this.market.pair.pair));
    this.search.draw([...units.values()], statistics);
  }

  drawAccount(now) {
    const observes = this.account === NO_ACCOUNT && this.market !== NO_MARKET;
    const missing = observes ? "Visible with the token of a trader only." : this.none(this.account.orders.known, null);
    this.accountPanel.draw(this.account, this.market, missing, now);
  }

  drawState() {
    const { market, pairs, session } = this;
    const [state, sentence] = this.state();
    const isLive = ["live", "degraded", "halted"].includes(state);
    this.shown = state;
    write(byId("pair"), market.pair.pair || "Pairs");
    write(byId("state"), sentence);
    mark(byId("state"), "state", state);
    mark(document.body, "live", String(isLive));
    mark(document.body, "accounts", String(pairs.hasAccounts));
    byId("balances-tab").hidden = byId("statement-tab").hidden = !pairs.hasAccounts;
    byId("stale").hidden = isLive || market === NO_MARKET;
    write(byId("history-state"), HISTORY_NOTES[session.historyState]);
    this.members.draw(this.admitted ? this.group.seen.members : [], this.group.leaders);
    write(byId("suspension"), suspensionNotice(this.account.suspension));
    const { name, role } = this.who;
    const obstacle = [
      [!TRADERS.includes(role), "To trade, use the token of a trader."],
      [market === NO_MARKET, "No pair is selected."],
      [this.group.seen?.awaitsResume, "Trading waits for an administrator."],
      [this.account.suspension, "Your trading is suspended."],
      [pairs.halted, "Trading is halted."],
      [market.pair.delisted, "This pair is delisted."],
      [market.pair.halted, "Trading in this pair is halted."],
    ].find(([holds]) => holds);
    this.form.admit(!obstacle, obstacle?.[1] ?? `You act as ${name}${role === "admin" && name !== role ? " (admin)" : ""}.`);
    this.access.draw(this.admitted && this.group.seen.auth === "none");
    mark(document.body, "role", role);
    this.offerAdministration(AUDITORS.includes(role) && pairs.known);
  }

  /** Load it before it is opened, because this page's own node may be down when it is needed. */
  offerAdministration(isOffered) {
    this.administration?.offer(isOffered);
    if (!isOffered) return;
    this.administrationLoads ??= import("./admin.js").then(
      ({ Administration }) => (this.administration = new Administration(this)),
      () => notify("The administration could not be loaded. Reload the page.", "bad"),
    );
  }

  /** Return the state of the page and its description. */
  state() {
    const { refusal, reached, seen } = this.group;
    const known = this.market.book.known ? " This is the last known book." : "";
    if (refusal !== null) return ["refused", inWords(refusal)];
    const { role } = this.who;
    if (role === "wallet" || role === "frontend" || role === "gateway") {
      return ["refused", `The token of a ${role} cannot read the market: press Token.`];
    }
    if (seen === null) return ["connecting", "Connecting…"];
    if (!reached) return ["disconnected", `Disconnected: no node answers.${known}`];
    if (!seen.leader) return ["leaderless", `No leader: orders wait until one is elected.${known}`];
    if (this.pairs.known && !this.pairs.units.has(this.wanted)) {
      return ["unknown", this.pairs.units.size === 0 ? "No pair is defined yet." : "The pair in the address does not exist."];
    }
    if (!this.market.live) return known && this.shown !== "connecting" ? ["disconnected", `Reconnecting…${known}`] : ["connecting", "Connecting…"];
    if (seen.awaitsResume) return ["halted", "Trading waits for an administrator after a takeover (runbook OrderBookAwaitsResume)"];
    if (this.pairs.halted) return ["halted", "All trading is halted"];
    if (this.market.pair.delisted) return ["halted", "This pair is delisted"];
    if (this.market.pair.halted) return ["halted", "Trading in this pair is halted"];
    const down = seen.members.filter((member) => !member.heard).map((member) => member.name);
    if (down.length === 0) return ["live", `Live from ${seen.node}`];
    return ["degraded", `Live from ${seen.node}; ${down.join(", ")} ${down.length === 1 ? "is" : "are"} down`];
  }
}

const session = new Session(await Nodes.find());
globalThis.orderBookPage = new Page(session);
