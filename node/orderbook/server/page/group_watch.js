// The status of the group: members, leader and lag. The page asks all nodes every second while it is visible.

import { ApiError } from "./session.js";

const EVERY_MS = 1000;
const EVERY_MS_IN_TROUBLE = 250;
const CHANGES_KEPT = 20;

export class GroupWatch {
  /** `changed()` is called after each query. */
  constructor(session, changed) {
    Object.assign(this, { session, changed });
    this.seen = null; // see `merged`; null: no node has answered
    this.refusal = null; // the ApiError if the nodes reject the token or require one
    this.reached = false; // whether any node answered the last query
    this.leaders = []; // newest first: {leader, term, before, time}; elected between these two times (null: unknown)
    this.looked = null; // when a leader was last seen
    document.addEventListener("visibilitychange", () => this.wake());
    this.run();
  }

  /** Query the nodes now. */
  wake() {
    this.interrupt?.();
  }

  get troubled() {
    return !this.reached || !this.seen?.leader;
  }

  async run() {
    for (;;) {
      if (!document.hidden) await this.look();
      const pause = document.hidden ? undefined : this.troubled ? EVERY_MS_IN_TROUBLE : EVERY_MS;
      await new Promise((resume) => {
        this.interrupt = resume;
        if (pause !== undefined) setTimeout(resume, pause);
      });
    }
  }

  async look() {
    const { nodes } = this.session;
    const token = this.session.token;
    const answers = new Map(); // origin -> status
    let refusal = null;
    const asked = nodes.origins.map(async (origin) => {
      try {
        answers.set(origin, await this.session.ask(origin, "/v1/group?consistency=weak"));
      } catch (error) {
        if (error instanceof ApiError) refusal = error;
      }
    });
    await Promise.race([Promise.all(asked), new Promise((resume) => setTimeout(resume, EVERY_MS))]); // one may hang
    if (answers.size === 0) await Promise.all(asked); // a slow connection is not a lost one
    if (token !== this.session.token) return;
    this.refusal = answers.size === 0 ? refusal : null;
    this.reached = answers.size > 0 || refusal !== null;
    if (answers.size > 0) {
      this.seen = merged([...answers.values()], answers.get(nodes.current));
      this.noteLeader(this.seen, new Date());
    } else if (this.seen !== null) {
      this.seen = unheard(this.seen);
    }
    this.changed();
  }

  noteLeader({ leader, term }, time) {
    if (!leader) return;
    if (this.leaders[0]?.leader !== leader || this.leaders[0].term !== term) {
      this.leaders.unshift({ leader, term, before: this.looked, time });
      this.leaders.length = Math.min(this.leaders.length, CHANGES_KEPT);
    }
    this.looked = time;
  }
}

/** A node that reports to be the leader in an old term has been replaced. */
const shownRole = (role) => (role === "leader" ? "old leader" : role);

/** Combine the answers of several nodes. The leader of the highest term is preferred, because only it knows the members'
 *  lag. A member's `heard` is false if neither this page nor the preferred node reaches it. */
export function merged(answers, current) {
  const rank = (status) => [status.term, status.role === "leader" ? 1 : 0, status.leader ? 1 : 0, status.commit];
  const compare = (one, other) => rank(other).map((value, place) => value - rank(one)[place]).find((d) => d !== 0) ?? 0;
  const [best] = [...answers].sort(compare);
  const byName = new Map(answers.map((status) => [status.name, status]));
  const members = best.configuration.members.map((member) => {
    const own = byName.get(member.name);
    const leads = member.name === best.leader;
    return {
      name: member.name,
      role: leads ? "leader" : own === undefined || member.role === "learner" ? member.role : shownRole(own.role),
      term: own?.term ?? null,
      commit: own?.commit ?? member.match,
      lag: leads ? 0 : (member.lag ?? (own === undefined ? null : Math.max(0, best.commit - own.commit))),
      heard: own !== undefined || (member.connected && member.active !== false),
      status: own, // its own answer, if this page reaches it
      current: current !== undefined && current.name === member.name,
    };
  });
  return {
    node: (current ?? best).name,
    auth: best.auth,
    awaitsResume: best.awaits_resume,
    leader: best.leader,
    term: best.term,
    commit: best.commit,
    members,
  };
}

/** Return the last known status for a time when no node answers. */
function unheard(seen) {
  const members = seen.members.map((member) => ({ ...member, term: null, commit: null, lag: null, status: undefined, heard: false }));
  return { ...seen, leader: null, members };
}
