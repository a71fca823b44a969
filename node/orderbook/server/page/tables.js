// The tables of trades and of members.

import { byId, cells, clock, element, mark, moment, Rows, write } from "./elements.js";

const EXACT_MS = 5000; // longer intervals between two queries are shown, since no node answered or the page was hidden
const TAPE_ROWS = 50;

/** The table of a pair's trades, newest first. */
export class Tape {
  constructor() {
    this.rows = new Rows(byId("tape").tBodies[0], () => cells(["price", "quantity", "time"]), (row, { fill, tick, lot }) => {
      write(row.price, `${fill.taker_side === "bid" ? "▴" : "▾"} ${tick.show(fill.price)}`);
      write(row.quantity, lot.show(fill.quantity));
      write(row.time, moment(fill.time_ms));
      mark(row.node, "side", fill.taker_side);
    });
  }

  /** `none` is the text without trades. */
  draw({ trades, common: { tick, lot } }, none) {
    write(byId("tape-note"), trades.fills.length > 0 ? "" : none);
    this.rows.draw(trades.fills.slice(-TAPE_ROWS).reverse().map((fill) => ({ fill, tick, lot })));
  }
}

export class Members {
  constructor() {
    const make = () => {
      const row = cells(["name", "role", "term", "commit", "lag"]);
      row.name.setAttribute("scope", "row");
      return row;
    };
    this.rows = new Rows(byId("members").tBodies[0], make, (row, member) => {
      const known = (value) => (value === null ? "–" : String(value));
      write(row.name, member.current ? `${member.name} (here)` : member.name);
      write(row.role, member.heard ? member.role.replace("_", "-") : "no answer");
      write(row.term, known(member.term));
      write(row.commit, known(member.commit));
      write(row.lag, known(member.lag));
      mark(row.node, "role", member.heard ? member.role : "lost");
    });
    this.leaders = byId("leaders");
    this.told = [];
  }

  draw(members, leaders) {
    this.rows.draw(members);
    const news = leaders.slice(0, leaders.indexOf(this.told[0]) < 0 ? leaders.length : leaders.indexOf(this.told[0]));
    for (const { leader, term, before, time } of news.reverse()) {
      const exact = before !== null && time - before < EXACT_MS;
      const when = `${exact ? "" : before === null ? "before " : `${clock(before)} – `}${clock(time)}`;
      this.leaders.prepend(element("li", {}, element("time", {}, when), ` ${leader} leads, term ${term}`));
    }
    while (this.leaders.children.length > leaders.length) this.leaders.lastChild.remove();
    this.told = [...leaders];
  }
}
