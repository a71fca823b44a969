// Requests to the nodes of the group, with the user's token. If a node fails, the next one is used.

import { parseExact } from "./decimals.js";

const ANSWER_MS = 4000;
const TIMEOUT_MS = 12_000; // an order without an answer is not placed after this time, because the market has moved
const REPEAT_MS = 200;
const BUSY_MS = 1000; // as Retry-After says
const KEY_KEPT_MS = 3_600_000; // by default, the group keeps idempotency keys for a day
const NO_ORDER = Number.MAX_SAFE_INTEGER; // never the id of an order
const TOKEN_KEY = "orderbook.token";

/** A request failed because of a node or the connection, not because of an error in this page. */
class ErrorResponse extends Error {}

/** The node returned an error. `code` and `reason` are described in /openapi.json. */
export class ApiError extends ErrorResponse {
  constructor(status, { code = "", reason = "", message = "" }) {
    super(message || `The node answered ${status}.`);
    Object.assign(this, { status, code, reason });
  }
}

/** The node did not answer. */
export class Unreachable extends ErrorResponse {}

/** A command may have been executed, and it is too late to find out. */
export class OutcomeUnknown extends ErrorResponse {}

/** A command was not executed in time, and never will be. */
export class TooLate extends ErrorResponse {}

/** Return whether an error comes from a node or the connection. */
export const isOfNode = (error) => error instanceof ErrorResponse;

export const randomKey = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

/** The nodes of the group. All requests use the current one until one of them fails. */
export class Nodes {
  constructor(origins) {
    this.origins = origins;
    this.place = 0;
  }

  get current() {
    return this.origins[this.place];
  }

  /** Continue with the next node, unless another request has already done so. */
  leave(origin) {
    if (origin === this.current) this.place = (this.place + 1) % this.origins.length;
  }

  /** Return this page's node and the others. The others accept requests only if this page's address is in their list. */
  static async find() {
    const own = location.origin;
    const answer = await fetch("/page/nodes.json");
    const { nodes } = await answer.json();
    return new Nodes(nodes.includes(own) ? [own, ...nodes.filter((node) => node !== own)] : [own]);
  }
}

export class Session {
  constructor(nodes) {
    this.nodes = nodes;
    this.historyState = "complete"; // after the last query; or "gaps", "unavailable", "none"
    this.kept = sessionStorage.getItem(TOKEN_KEY) !== null;
    this.token = sessionStorage.getItem(TOKEN_KEY);
  }

  /** Use this token from now on, or none if it is null. With `keep`, it survives a reload, until the tab is closed. */
  use(token, keep) {
    this.token = token;
    this.kept = keep && token !== null;
    if (this.kept) sessionStorage.setItem(TOKEN_KEY, token);
    else sessionStorage.removeItem(TOKEN_KEY);
  }

  /** Send a request to a node and return the answer. Throws ApiError, Unreachable. */
  async ask(origin, path, { method = "GET", body, key, token = this.token, asText = false } = {}) {
    const headers = {};
    if (token !== null) headers.Authorization = `Bearer ${token}`;
    if (body !== undefined) headers["Content-Type"] = "application/json";
    if (key !== undefined) headers["Idempotency-Key"] = key;
    const sent = body === undefined ? undefined : JSON.stringify(body);
    let answer, document;
    try {
      const signal = AbortSignal.timeout(ANSWER_MS);
      answer = await fetch(origin + path, { method, headers, body: sent, signal, cache: "no-store" });
      const text = await answer.text();
      document = asText && answer.ok ? text : parseExact(text);
    } catch (error) {
      throw new Unreachable(`${origin} does not answer.`, { cause: error });
    }
    if (!answer.ok) throw new ApiError(answer.status, document.error ?? {});
    return document;
  }

  /** Send a query to the current node. Throws ApiError, Unreachable. */
  async get(path, query = {}) {
    const origin = this.nodes.current;
    try {
      return await this.ask(origin, `${path}?${new URLSearchParams(query)}`);
    } catch (error) {
      if (error instanceof Unreachable || error.status === 503) this.nodes.leave(origin);
      throw error;
    }
  }

  /** Query the history. Return null if there is none or it does not answer; the caller then uses what the nodes keep. */
  async history(what, query = {}) {
    if (this.historyState === "none") return null;
    try {
      const answer = await this.ask(this.nodes.current, `/v1/history/${what}?${new URLSearchParams(query)}`);
      this.historyState = answer.gaps > 0 ? "gaps" : "complete";
      return answer;
    } catch (error) {
      if (!isOfNode(error)) throw error;
      this.historyState = error.code === "no_history" ? "none" : "unavailable";
      return null;
    }
  }

  /** Execute a command at most once. Without an answer, it is repeated with the same idempotency key, at one node after
   *  the other. After TIMEOUT_MS, `late()` is called. Then the cancellation of one order is repeated until a node answers.
   *  Any other command is no longer executed, and this only finds out whether it was.
   *  Throws ApiError, Unreachable, TooLate, OutcomeUnknown. */
  async execute(method, path, body, late) {
    const command = { method, path, body, key: randomKey(), token: this.token, until: Date.now() + KEY_KEPT_MS };
    try {
      return await this.repeat({ ...command, until: Date.now() + TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
    }
    late();
    const cancelsOne = method === "DELETE" && path.startsWith("/v1/orders/");
    try {
      if (!cancelsOne && !(await this.wasExecuted(command))) throw new TooLate("No node answered in time. Check the result before you send it again.");
      return await this.repeat(command, true);
    } catch (error) {
      throw error instanceof Unanswered ? new OutcomeUnknown("No node answered for an hour. Check the result before you send it again.") : error;
    }
  }

  /** Return whether a command without an answer was executed, and prevent that it is executed later. This uses its key to
   *  cancel an order that doesn't exist. The group then rejects the command, even if it is still on its way. */
  async wasExecuted(command) {
    try {
      await this.repeat({ ...command, method: "DELETE", path: `/v1/orders/${NO_ORDER}`, body: undefined }, true);
    } catch (error) {
      if (error.code === "key_reused") return true;
      if (error.code !== "rejected") throw error;
    }
    return false;
  }

  /** Repeat a command until a node answers, or until the time `command.until`. `maybe` is whether an earlier request may
   *  have executed it. Throws the errors of `execute`, and Unanswered. */
  async repeat(command, maybe = false) {
    let failure;
    while (Date.now() < command.until) {
      const origin = this.nodes.current;
      try {
        return await this.ask(origin, command.path, command);
      } catch (error) {
        const busy = error.status === 429; // the trader's limit at this node; not executed
        const rejected = error instanceof ApiError && error.status < 500 && !busy;
        if (rejected && (!maybe || error.status === 422)) throw error; // 422 is the group's own answer, the same for each repeat
        if (rejected) throw new OutcomeUnknown(`${error.message} Check the result before you send it again.`);
        maybe ||= error.status !== 503 && !busy;
        failure = error;
        if (!busy) this.nodes.leave(origin);
        await new Promise((resume) => setTimeout(resume, busy ? BUSY_MS : REPEAT_MS));
      }
    }
    throw maybe ? new Unanswered() : failure;
  }
}

/** No node answered a command that may have been executed. */
class Unanswered extends Error {}
