// Decides when the page draws and when it repeats a query.

import { isOfNode } from "./session.js";

const LEAST_MS = 250; // between two queries, however often `wake` is called
const RETRY_MS = 1000;

/** Limits drawing to once per animation frame, regardless of how often the data changes. */
export class Frames {
  constructor() {
    this.waiting = new Map(); // draw -> the earliest time for its next call
    this.drawn = new Map(); // draw -> the time of its last call
    this.count = 0; // frames in which something was drawn
    this.requested = false;
  }

  /** Call `draw(now)` in the next frame, but at most once in `every` milliseconds. */
  request(draw, every = 0) {
    this.waiting.set(draw, (this.drawn.get(draw) ?? -Infinity) + every);
    this.next();
  }

  next() {
    if (this.requested || this.waiting.size === 0) return;
    this.requested = true;
    requestAnimationFrame((now) => {
      this.requested = false;
      this.count += 1;
      for (const [draw, earliest] of [...this.waiting]) {
        if (now < earliest) continue;
        this.waiting.delete(draw);
        this.drawn.set(draw, now);
        draw(now);
      }
      this.next();
    });
  }
}

const sleep = (ms) => new Promise((resume) => setTimeout(resume, ms));

/** Repeats a query while the page is visible. */
export class Poller {
  /** Call `query()` now, and `everyMs` after each call. Calls never overlap. */
  constructor(query, everyMs) {
    Object.assign(this, { query, everyMs });
    this.closing = new AbortController();
    document.addEventListener("visibilitychange", () => this.wake(), { signal: this.closing.signal });
    this.run();
  }

  /** Query again as soon as possible. A query that is running does not count, because its answer may be too old. */
  wake() {
    this.interrupt();
  }

  close() {
    this.closing.abort();
    this.wake();
  }

  async run() {
    while (!this.closing.signal.aborted) {
      const woken = new Promise((resume) => (this.interrupt = resume));
      let pause = this.everyMs;
      try {
        if (!document.hidden) await this.query();
      } catch (error) {
        if (!isOfNode(error)) throw error; // the group's state shows the reason
        pause = RETRY_MS;
      }
      await Promise.all([sleep(LEAST_MS), Promise.race([woken, sleep(pause)])]);
    }
  }
}
