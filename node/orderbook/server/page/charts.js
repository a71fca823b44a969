// The charts of price and depth. Their values are ticks and lots, so positions are rounded but labels are exact.

import { byId, element, mark, svg, write } from "./elements.js";
import { INTERVALS } from "./trades.js";
import { change, SIDES } from "./words.js";

const MOST_LINES = 20;
const OFFSET_MS = -60_000 * new Date().getTimezoneOffset(); // the library shows UTC
const NO_LIBRARY = "The chart library did not load. Reload the page.";
const LIBRARY = "/page/lightweight-charts.js";
const TRANSLUCENT = "55", PALE = "88";
const WIDTH = 600, HEIGHT = 200; // units of the drawing, which is stretched to the panel
const DEPTH_LEVELS = 40;

/** Candles and volume, with a line for each open order. The library lightweight-charts draws them; the build adds its file
 *  (hatch_build.py). */
export class CandleChart {
  /** `onInterval(name)` is called when the user chooses an interval, and `onMissing()` if the node has no library. */
  constructor(onInterval, onMissing) {
    this.chart = null; // until the library has loaded
    this.problem = null;
    this.pointed = undefined; // the position of the candle under the crosshair
    this.lines = new Map(); // description -> price line
    this.buttons = Object.keys(INTERVALS).map((name) => element("button", { type: "button" }, name));
    for (const button of this.buttons) button.addEventListener("click", () => onInterval(button.textContent));
    byId("intervals").append(...this.buttons);
    import(LIBRARY).then((library) => this.create(library), async () => {
      const status = await fetch(LIBRARY, { method: "HEAD" }).then(({ status }) => status, () => null);
      if (status === 404) onMissing();
      this.problem = NO_LIBRARY;
    });
  }

  create({ createChart, CandlestickSeries, HistogramSeries, CrosshairMode, LineStyle }) {
    const chart = (this.chart = createChart(byId("candles"), {
      autoSize: true,
      // The logo needs an inline style, which the security policy forbids. The page's footer has the attribution.
      layout: { attributionLogo: false, fontSize: 11, fontFamily: getComputedStyle(document.body).fontFamily },
      localization: { locale: "en-GB", dateFormat: "yyyy-MM-dd" },
      crosshair: { mode: CrosshairMode.Normal },
      timeScale: { barSpacing: 8, rightOffset: 4 },
    }));
    const formatter = (ticks) => (ticks < 0 ? "" : (this.market?.common.tick.show(Math.round(ticks)) ?? ""));
    this.volumes = chart.addSeries(HistogramSeries, { priceScaleId: "", lastValueVisible: false, priceLineVisible: false });
    this.prices = chart.addSeries(CandlestickSeries, { borderVisible: false, priceFormat: { type: "custom", minMove: 1, formatter } });
    this.volumes.priceScale().applyOptions({ scaleMargins: { top: 0.84, bottom: 0 } });
    this.prices.priceScale().applyOptions({ scaleMargins: { top: 0.12, bottom: 0.2 } });
    this.dashed = LineStyle.Dashed;
    chart.subscribeCrosshairMove(({ logical }) => {
      this.pointed = logical;
      if (this.market !== undefined) this.drawLegend();
    });
    chart.timeScale().subscribeVisibleLogicalRangeChange((range) => {
      if (range !== null && range.from < 0) this.market.requestOlderCandles();
    });
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.applyColours());
    this.applyColours();
  }

  applyColours() {
    const style = getComputedStyle(document.body);
    const [bid, ask, surface, muted, line] = ["bid", "ask", "surface", "muted", "line"].map((name) => style.getPropertyValue(`--${name}`).trim());
    this.colours = { bid, ask };
    this.chart.applyOptions({
      layout: { background: { color: surface }, textColor: muted },
      grid: { vertLines: { color: line + TRANSLUCENT }, horzLines: { color: line + TRANSLUCENT } },
      rightPriceScale: { borderColor: line },
      timeScale: { borderColor: line },
    });
    this.prices.applyOptions({ upColor: bid, wickUpColor: bid, downColor: ask, wickDownColor: ask });
    this.drawn = {};
  }

  /** `orders` are the user's open orders in the market. `none` is the text without trades. */
  draw(market, orders, none) {
    const { interval, list } = market.candles;
    this.market = market;
    for (const button of this.buttons) button.setAttribute("aria-pressed", String(button.textContent === interval));
    write(byId("candles-empty"), list.length === 0 ? none : (this.problem ?? ""));
    this.drawLegend();
    if (this.chart === null) return;
    this.drawCandles();
    this.drawLines(orders.slice(-MOST_LINES));
  }

  drawCandles() {
    const { market, drawn } = this;
    const { interval, list } = market.candles;
    const time = (candle) => (candle.start_ms + (interval === "1d" ? 0 : OFFSET_MS)) / 1000;
    const prices = ({ open, high, low, close, inGap }) => (inGap ? {} : { open, high, low, close }); // a blank in the chart
    const colour = ({ open, close }, opacity) => this.colours[close < open ? "ask" : "bid"] + opacity;
    const pale = (candle) => candle.simulated && { color: colour(candle, PALE), wickColor: colour(candle, PALE) };
    const price = (candle) => ({ time: time(candle), ...prices(candle), ...pale(candle) });
    const volume = (candle) => ({ time: time(candle), value: Number(candle.quantity), color: colour(candle, TRANSLUCENT) });
    this.drawn = { market, interval, list, length: list.length, quantity: list.at(-1)?.quantity };
    if (drawn.list !== list || list.length > drawn.length + 1) {
      this.prices.setData(list.map(price));
      this.volumes.setData(list.map(volume));
    } else if (drawn.length !== list.length || drawn.quantity !== this.drawn.quantity) {
      for (const candle of list.slice(Math.max(0, drawn.length - 1))) {
        this.prices.update(price(candle));
        this.volumes.update(volume(candle));
      }
    }
    if (drawn.market === market && drawn.interval === interval) return;
    this.chart.timeScale().applyOptions({ timeVisible: interval !== "1d", secondsVisible: interval === "1s" });
    this.chart.timeScale().resetTimeScale();
    this.prices.priceScale().applyOptions({ autoScale: true });
  }

  drawLines(orders) {
    const before = this.lines;
    const ticks = Number(this.market.tick.countOf(this.market.common.tick)); // of the chart in a tick of an order
    this.lines = new Map();
    for (const { id, side, open, price, trigger_price: trigger, status } of orders) {
      const waits = status === "waiting";
      const title = `${SIDES[side]}${waits ? " trigger" : ` ${this.market.lot.show(open)}`}`;
      const line = { price: (waits ? trigger : price) * ticks, title, color: this.colours[side], lineStyle: this.dashed };
      const key = JSON.stringify([id, line]);
      if (line.price) this.lines.set(key, before.get(key) ?? this.prices.createPriceLine(line));
    }
    for (const [key, line] of before) if (!this.lines.has(key)) this.prices.removePriceLine(line);
  }

  drawLegend() {
    const { candles, common: { tick, lot } } = this.market;
    const candle = candles.list[this.pointed] ?? candles.list.at(-1);
    const legend = byId("legend");
    legend.hidden = candle === undefined || candle.inGap === true;
    if (legend.hidden) return;
    const { open, high, low, close, quantity } = candle;
    const texts = [...[open, high, low, close].map((price) => tick.show(price)), change(open, close), lot.show(quantity)];
    legend.querySelectorAll("b").forEach((node, place) => write(node, texts[place]));
    mark(legend, "way", close < open ? "down" : "up");
  }
}

/** The cumulative quantities of both sides, as SVG. */
export class DepthChart {
  constructor() {
    const paths = ["bid-area", "ask-area", "bid-line", "ask-line"], places = ["most", "start", "centre", "end", "nothing"];
    this.paths = Object.fromEntries(paths.map((name) => [name, svg("path", { class: name })]));
    const drawing = svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" });
    drawing.append(...Object.values(this.paths));
    this.labels = Object.fromEntries(places.map((place) => [place, element("span", { class: `label ${place}` })]));
    this.node = byId("depth-chart");
    this.node.setAttribute("role", "img");
    this.node.append(drawing, ...Object.values(this.labels));
  }

  say(sentence) {
    if (this.node.getAttribute("aria-label") !== sentence) this.node.setAttribute("aria-label", sentence);
  }

  put(path, points, close = "") {
    this.paths[path].setAttribute("d", points.length === 0 ? "" : `M${points.map(([x, y]) => `${x.toFixed(1)},${y.toFixed(1)}`).join("L")}${close}`);
  }

  /** `none` is the text without orders. */
  draw({ book, tick, lot }, none) {
    const bids = book.bids.top(DEPTH_LEVELS), asks = book.asks.top(DEPTH_LEVELS);
    const all = [...bids, ...asks];
    write(this.labels.nothing, all.length === 0 ? none : "");
    const prices = all.map(({ price }) => price);
    const centre = bids.length && asks.length ? (bids[0].price + asks[0].price) / 2 : (bids[0] ?? asks[0])?.price;
    const reach = Math.max(1, ...prices.map((price) => Math.abs(price - centre)));
    const most = all.reduce((so, { total }) => (total > so ? total : so), 0n);
    const x = (price) => WIDTH / 2 + ((price - centre) / reach) * (WIDTH / 2);
    const y = (total) => HEIGHT - (most === 0n ? 0 : Number((total * 10000n) / most) / 10000) * (HEIGHT - 16);
    for (const [side, levels, edge] of [["bid", bids, 0], ["ask", asks, WIDTH]]) {
      const points = levels.length === 0 ? [] : [[x(levels[0].price), HEIGHT], ...steps(levels.map(({ price, total }) => [x(price), y(total)]), edge)];
      this.put(`${side}-line`, points);
      this.put(`${side}-area`, points.length === 0 ? [] : [...points, [edge, HEIGHT]], "Z");
    }
    write(this.labels.most, most === 0n ? "" : lot.show(most));
    const ends = all.length === 0 ? ["", "", ""] : [Math.max(0, centre - reach), centre, centre + reach];
    ["start", "centre", "end"].forEach((place, n) => write(this.labels[place], ends[n] === "" ? "" : tick.show(Math.round(ends[n]))));
    this.say(all.length === 0 ? none : `Depth: ${side(bids, lot)} bid, ${side(asks, lot)} asked, within ${DEPTH_LEVELS} levels`);
  }
}

const side = (levels, lot) => lot.show(levels.at(-1)?.total ?? 0n);

/** Return a stepped line through the points, which ends at `edge`. */
function steps(points, edge) {
  const stairs = points.flatMap(([x, y], place) => (place === 0 ? [[x, y]] : [[x, points[place - 1][1]], [x, y]]));
  stairs.push([edge, points.at(-1)[1]]);
  return stairs;
}
