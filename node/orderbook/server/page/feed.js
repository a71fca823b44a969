// A feed (book, fills or events) that continues at another node when its node fails. Each frame is processed once.
//
// A new connection asks for the next sequence, and repeated frames are ignored. The feed starts again with a snapshot if
// the node no longer has this sequence (gap), if the group has a new incarnation (reset), or if a frame contradicts the
// known data. `begin` loads the snapshot and returns the sequence after it.

import { parseExact } from "./decimals.js";
import { isOfNode } from "./session.js";

const SUBPROTOCOL = "orderbook.v1.json";
const SILENCE_MS = 3000; // a node sends a frame at least every second
const HANDSHAKE_MS = 20_000; // after a failure, because browsers then delay new WebSockets for seconds
const RETRY_FIRST_MS = 50;
const RETRY_MOST_MS = 1000;

/** Return whether the sequence `one` is before `other`. Both are [log index, ordinal]. */
export function before(one, other) {
  return one[0] < other[0] || (one[0] === other[0] && one[1] < other[1]);
}

export class Feed {
  /** `begin()` returns the first sequence, or null if the node shall send a snapshot. `take(frame)` processes a frame and
   *  throws if it contradicts the known data. `changed()` is called when `live` has changed. */
  constructor(session, kind, { pair, trader, begin = async () => null, take, changed = () => {} }) {
    Object.assign(this, { session, kind, pair, trader, begin, take, changed });
    this.live = false;
    this.restarts = 0;
    this.next = null; // the next sequence
    this.incarnation = null; // of the group, in hexadecimal
    this.begun = false;
    this.closed = false;
    this.run();
  }

  close() {
    this.closed = true;
    this.socket?.close();
  }

  async run() {
    let pause = 0, heard = true;
    while (!this.closed) {
      const origin = this.session.nodes.current;
      heard = await this.attempt(origin, heard ? SILENCE_MS : HANDSHAKE_MS);
      this.tell(false);
      if (heard) pause = 0;
      if (!this.closed) this.session.nodes.leave(origin);
      if (pause > 0) await new Promise((resume) => setTimeout(resume, pause * (0.5 + Math.random())));
      pause = Math.min(Math.max(2 * pause, RETRY_FIRST_MS), RETRY_MOST_MS);
    }
  }

  /** Follow the feed over one connection until it ends. Return whether a frame arrived. */
  async attempt(origin, handshakeMs) {
    try {
      if (!this.begun) {
        this.next = await this.begin();
        this.begun = this.next !== null || this.kind !== "book"; // a book has begun when its snapshot has arrived
      }
    } catch (error) {
      if (!isOfNode(error)) throw error;
      return false; // the group's state shows the reason
    }
    if (this.closed) return false;
    const protocols = [SUBPROTOCOL];
    if (this.session.token !== null) protocols.push(`bearer.${this.session.token}`);
    const socket = (this.socket = new WebSocket(this.address(origin), protocols));
    return new Promise((ended) => {
      let heard = false;
      let silence;
      const listen = () => {
        clearTimeout(silence);
        silence = setTimeout(() => end(), heard ? SILENCE_MS : handshakeMs);
      };
      const end = () => {
        clearTimeout(silence);
        socket.onmessage = socket.onclose = null;
        socket.close();
        ended(heard);
      };
      socket.onclose = end;
      socket.onmessage = ({ data }) => {
        heard = true;
        listen();
        if (!this.accept(data)) end();
      };
      listen();
    });
  }

  address(origin) {
    const url = new URL(`/v1/streams/${this.kind}`, origin);
    url.protocol = url.protocol.replace("http", "ws");
    if (this.pair !== undefined) url.searchParams.set("pair", this.pair);
    if (this.trader !== undefined) url.searchParams.set("trader", this.trader);
    if (this.next !== null) url.searchParams.set("from", this.next.join(","));
    if (this.next !== null && this.incarnation !== null) url.searchParams.set("incarnation", this.incarnation);
    return url;
  }

  /** Process a frame. Return false to end the connection. */
  accept(data) {
    const frame = parseExact(data);
    if (frame.type === "gap" || frame.type === "reset") return this.again();
    if (frame.type === "subscribed") {
      if (this.next !== null && before(this.next, frame.next)) return this.again();
      this.incarnation = frame.incarnation;
      this.next ??= frame.next;
      this.tell(true);
      return true;
    }
    try {
      if (frame.type === "book") {
        this.take(frame);
        this.begun = true;
      } else if (frame.next !== undefined && before(this.next, frame.next)) {
        if (frame.type === "events") frame.events = frame.events.filter((event) => !before(event.sequence, this.next));
        if (frame.type !== "mark") this.take(frame);
        this.next = frame.next;
      }
    } catch (error) {
      console.warn(`restarting the ${this.kind} feed:`, error);
      return this.again();
    }
    return true;
  }

  /** Start again with a snapshot in the next connection, because data is missing. */
  again() {
    this.begun = false;
    this.next = this.incarnation = null;
    this.restarts += 1;
    return false;
  }

  tell(live) {
    if (live !== this.live) {
      this.live = live;
      this.changed();
    }
  }
}
