import {
  type LogIndex,
  limits,
  logIndex,
  type Membership,
  type NodeId,
  noIndex,
  type Term,
} from '../../base/index.ts';
import type { Entry, Message, Position, RaftView } from '../../core/raft/index.ts';

/** Since each was heard, in ms in which time went on, whether or not this node did; `null`: not a peer. */
type UnheardMs = (peer: NodeId) => number | null;

/** Of what is reported within so many ms the first is kept; and so many such moments, beyond them every second one. */
const togetherMs = 10;
const momentsMax = 1024;

/** So long nothing may be heard, while a leader is elected, and still it is known when something was committed. */
const unsureMsMax = 2000;

/** From `firstMs` to `lastMs`, or longer, the leader said that it had committed through `index`. */
type Report = { readonly index: LogIndex; readonly firstMs: number; lastMs: number };

/**
 * How far this node is behind its leader. Signs of life say that there is a leader, and nothing of how old a
 * state is: the node may have been started or cut off a moment ago, its disk may be slow, or a snapshot under way.
 */
export class CaughtUp {
  #term: Term | null = null;
  /** What the leader had committed when its first append of the term came in this boot. */
  #owed: LogIndex | null = null;
  /** Indexes and moments rise. The first one may be applied, the others are not known to be. */
  #reports: Report[] = [];

  /** A peer says this, at `nowMs`; it came at `cameMs` or later. Only a leader says what is committed. */
  heard(message: Message, nowMs: number, cameMs = nowMs): void {
    if (message.kind !== 'appendRequest' && message.kind !== 'heartbeat') return;
    if (this.#term !== null && message.term < this.#term) return;
    this.#report(message.kind === 'heartbeat' ? message.newest : message.commit, nowMs, cameMs);
    // A new leader may not know yet all that the last one committed: its word makes no state of that one's term fresh.
    if (message.term !== this.#term) this.#owed = null;
    this.#term = message.term;
    if (message.kind === 'appendRequest') this.#owed ??= message.commit;
  }

  /** This node leads, and comes to know now that these are committed: until now there was no more. */
  committed(entries: readonly Entry[], nowMs: number): void {
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined) return;
    this.#report(logIndex(first.index - 1), nowMs);
    this.#report(last.index, nowMs);
  }

  /** When the leader last said that no more was committed than `applied`; `null`: it never did. */
  freshAtMs(applied: Position): number | null {
    const next = this.#reports.findIndex(({ index }) => index > applied.index);
    const past = (next < 0 ? this.#reports.length : next) - 1;
    if (past > 0) this.#reports.splice(0, past);
    return past < 0 ? null : (this.#reports[0]?.lastMs ?? null);
  }

  /** When the leader first said that it had committed `index`; `null`: it may have done so long before. */
  committedAtMs(index: LogIndex, nowMs: number): number | null {
    const before = this.#reports.findLastIndex((report) => report.index < index);
    const last = this.#reports[before];
    // Of what is said within a moment only the first is noted.
    const atMs = this.#reports[before + 1]?.firstMs ?? nowMs;
    return last !== undefined && atMs - last.lastMs <= unsureMsMax ? atMs : null;
  }

  /** The last index that is known to be committed, here or elsewhere. */
  get newest(): LogIndex {
    return this.#reports.at(-1)?.index ?? noIndex;
  }

  /** The first entry of the leader's own is applied, and all that it had committed when it first spoke. */
  with(term: Term, applied: Position): boolean {
    if (this.#term !== term || this.#owed === null || applied.index < this.#owed) return false;
    return applied.term === term;
  }

  #report(index: LogIndex, nowMs: number, cameMs = nowMs): void {
    const last = this.#reports.at(-1);
    if (last !== undefined && index <= last.index) {
      if (index === last.index) last.lastMs = cameMs;
      return;
    }
    // What is left out makes a state seem older, never younger.
    if (last !== undefined && nowMs - last.firstMs < togetherMs) return;
    this.#reports.push({ index, firstMs: nowMs, lastMs: cameMs });
    if (this.#reports.length > momentsMax)
      this.#reports = this.#reports.filter((_, i) => i % 2 === 0);
  }
}

/**
 * For how long a leader has not heard of a majority, itself counted, of each set of voters that decides: until
 * then nobody else can have led. 0 for a sole voter; `null`: one of them is no peer that is known.
 */
export function unheardMajorityMs(
  { voters, outgoing }: Pick<Membership, 'voters' | 'outgoing'>,
  self: NodeId,
  unheardMs: UnheardMs,
): number | null {
  let mostMs = 0;
  for (const ids of outgoing === null ? [voters] : [voters, outgoing]) {
    const each = ids.map((id) => (id === self ? 0 : (unheardMs(id) ?? Number.POSITIVE_INFINITY)));
    const ms = each.sort((a, b) => a - b)[Math.floor(ids.length / 2)] ?? 0;
    mostMs = Math.max(mostMs, ms);
  }
  return mostMs === Number.POSITIVE_INFINITY ? null : mostMs;
}

/**
 * When each peer last answered this node as the leader of its term. A word of another term says nothing: whoever
 * said it may have elected somebody else, and a leader whose disk stands still has not read it yet.
 */
export class LeaderContact {
  #term: Term | null = null;
  readonly #answeredMs = new Map<NodeId, number>();

  heard(from: NodeId, message: Message, nowMs: number): void {
    if (!isAnswer(message) || (this.#term !== null && message.term < this.#term)) return;
    if (message.term !== this.#term) this.#answeredMs.clear();
    this.#term = message.term;
    // Strangers are not worth more: who they are and how many is theirs to choose.
    if (this.#answeredMs.size < 2 * limits.membersMax || this.#answeredMs.has(from)) {
      this.#answeredMs.set(from, nowMs);
    }
  }

  unheardMs(peer: NodeId, term: Term, nowMs: number): number | null {
    const atMs = this.#term === term ? this.#answeredMs.get(peer) : undefined;
    return atMs === undefined ? null : Math.max(0, nowMs - atMs);
  }
}

const isAnswer = ({ kind }: Message): boolean =>
  kind === 'appendReply' || kind === 'appendRefusal' || kind === 'heartbeatReply';

type LeaderView = Pick<RaftView, 'membership' | 'term' | 'commitIndex'>;

/** How old the state of this node may be, as it can tell itself; `null`: it cannot. */
export class StateAge {
  readonly caughtUp = new CaughtUp();
  readonly #contact = new LeaderContact();

  /** What waited while this node stood still says nothing of now: it came at `cameMs` or later. */
  heard(from: NodeId, message: Message, nowMs: number, cameMs: number): void {
    this.caughtUp.heard(message, nowMs, cameMs);
    this.#contact.heard(from, message, cameMs);
  }

  /**
   * Since others last took it for the leader, and since it last had applied all that it knew to be committed:
   * others may be further with that.
   */
  ofLeader(self: NodeId, view: LeaderView, applied: Position, nowMs: number): number | null {
    const { membership, term, commitIndex } = view;
    const unheardMs = unheardMajorityMs(membership, self, (peer) =>
      this.#contact.unheardMs(peer, term, nowMs),
    );
    if (unheardMs === null || commitIndex <= applied.index) return unheardMs;
    const freshAtMs = this.caughtUp.freshAtMs(applied);
    return freshAtMs === null ? null : Math.max(unheardMs, nowMs - freshAtMs);
  }

  /** Since the leader last said that this is all there is. */
  ofFollower(term: Term, applied: Position, nowMs: number): number | null {
    if (!this.caughtUp.with(term, applied)) return null;
    const freshAtMs = this.caughtUp.freshAtMs(applied);
    return freshAtMs === null ? null : nowMs - freshAtMs;
  }
}
