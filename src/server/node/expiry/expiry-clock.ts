import {
  assert,
  limits,
  listVoters,
  type NodeId,
  noSession,
  type Term,
} from '../../../base/index.ts';
import {
  getExpiryTime,
  noAuthorship,
  realTtlVersion,
  type TreeState,
} from '../../../core/tree/index.ts';
import {
  encodeEnvelope,
  mayGiveExpiry,
  type NodeMessage,
  nilOrigin,
  peerVersionFor,
} from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { getTimeoutScale, type Timing } from '../options.ts';
import { findAgreedTime } from './agreed-time.ts';
import { OwnClock, type OwnClockDeps } from './own-clock.ts';

export type ExpiryClockDeps = CommonDeps &
  OwnClockDeps & {
    readonly timing: Timing;
    readonly applier: { readonly state: TreeState; readonly appliedAtMs: number };
    readonly liveness: {
      readonly messagesReadThroughMs: number;
      readonly stalledMs: (nowMs: number) => number;
    };
    readonly leadingTerm: Term | null;
  };

type TimeMessage = Extract<NodeMessage, { kind: 'time' | 'timeWanted' | 'timeMeasured' }>;

/** The leader does not know the time, so it appends no command. */
type Measuring = {
  readonly kind: 'measuring';
  /** When each voter's clock showed 0, on this node's monotonic clock. `null` if it has never been set. */
  readonly originByVoter: Map<NodeId, number | null>;
  askAtMs: number;
  /** When the leader stops waiting for a voter that could settle a disagreement. */
  giveUpAtMs: number | null;
};
/** The leader knows the time, but its state is still earlier, so a read could see an overdue file. */
type Logging = { readonly kind: 'logging'; readonly uncountedMs: number; appendAtMs: number };
type Phase = Measuring | Logging | { readonly kind: 'running' };

type Leadership = {
  readonly term: Term;
  phase: Phase;
  /** The total of this node's stalls when the phase was last updated. */
  stalledMs: number;
};

/** A longer stall may be a jump of the leader's clock, so a majority must confirm it. */
const trustedStallMsMax = 500;
/** A smaller difference between the leader's clock and its timestamps is a rounding error. */
const lagMsMin = 3;
const askEveryMs = 100;
const disagreementWaitMs = 2000;
const appendRetryMs = 500;
/** A message that may have waited longer for this process would set its clock back. */
const unreadMsMax = 200;
const freshReplicaMs = 1000;

/**
 * Keeps the expiry time, which unlike cluster time also counts elections, stalls and downtime (ADR 50).
 *
 * Each node has a clock of its own, which the leader sets every second. After an election or a long stall,
 * the leader continues from the time that a majority of these clocks shows (X1). It logs that time before
 * any command that depends on it (X2), so that a correction never shortens the life of a later write.
 */
export class ExpiryClock {
  readonly #deps: ExpiryClockDeps;
  readonly #own: OwnClock;
  #leadership: Leadership | null = null;
  /** The peers that have been sent the time in this second. */
  #informedPeers = new Set<NodeId>();

  constructor(deps: ExpiryClockDeps) {
    this.#deps = deps;
    this.#own = new OwnClock(deps);
  }

  /** Returns the expiry time on the leader, or `null` if this node does not know it. */
  readAsLeader(): number | null {
    const phase = this.#update();
    if (phase === null || phase.kind === 'measuring') return null;
    return Math.max(this.#isInUse ? (this.#own.read() ?? 0) : 0, this.#loggedMs);
  }

  /** Returns the expiry time as well as this node knows it. It must only be reported. */
  estimate(): number {
    const { applier, clock, leadingTerm } = this.#deps;
    if (leadingTerm !== null) return this.readAsLeader() ?? this.#loggedMs;
    const appliedMs = getExpiryTime(applier.state);
    if (this.#own.isSet) return Math.max(appliedMs, this.#own.read() ?? 0);
    const elapsedMs = Math.min(clock.now() - applier.appliedAtMs, limits.expiryTimeIntervalMs);
    return appliedMs + Math.floor(elapsedMs);
  }

  /** True if this node leads, but must not append commands yet. */
  get holdsWrites(): boolean {
    return (
      this.#deps.raft.role === 'leader' && (this.#update()?.kind ?? 'measuring') === 'measuring'
    );
  }

  /** True if this node leads, but must not confirm read barriers yet. */
  get holdsReads(): boolean {
    if (this.#deps.raft.role !== 'leader') return false;
    const phase = this.#update();
    return phase === null || (phase.kind !== 'running' && this.#hasExpiringFiles);
  }

  /** Puts an `advanceTime` before the commands, if they may depend on time that the log lacks. */
  prefixTime(commands: readonly Uint8Array[]): readonly Uint8Array[] {
    const timeMs = this.readAsLeader();
    if (timeMs === null || timeMs - this.#loggedMs < lagMsMin) return commands;
    const isNeeded = this.#hasExpiringFiles || commands.some(mayGiveExpiry);
    return isNeeded ? [encodeAdvance(timeMs), ...commands] : commands;
  }

  /** Appends the agreed time without waiting for a command. Call where the Raft core may be stepped. */
  appendIfDue(): void {
    const { clock, clusterTime, createRequestId, raft } = this.#deps;
    const phase = this.#update();
    const nowMs = clock.now();
    if (phase?.kind !== 'logging' || nowMs < phase.appendAtMs) return;
    phase.appendAtMs = nowMs + appendRetryMs;
    const [commands, time] = [this.prefixTime([]), clusterTime()];
    if (commands.length === 0) return this.#enter({ kind: 'running' });
    const requestId = createRequestId();
    raft.step({ kind: 'propose', requestId, commands, time, onlyInTerm: raft.term });
  }

  /** Call when entries have been applied, and periodically. */
  poll(): void {
    this.#update();
  }

  /**
   * Call once a second.
   *
   * @param replicaAgeMs  the age of a replica's state. No leader sets its clock, so it follows its log.
   */
  onSecond(replicaAgeMs: number | null): void {
    const { applier, clock } = this.#deps;
    this.#informedPeers = new Set();
    const sinceAppliedMs = clock.now() - applier.appliedAtMs;
    const isFresh =
      replicaAgeMs !== null && Math.max(replicaAgeMs, sinceAppliedMs) < freshReplicaMs;
    if (isFresh && this.#isInUse) this.#own.set(getExpiryTime(applier.state) + sinceAppliedMs);
    this.#own.saveIfMoved();
  }

  /** Returns the leader's time, for a frame that is being sent anyway. */
  takeMessageFor(peer: NodeId): NodeMessage | null {
    if (this.#leadership === null || this.#informedPeers.has(peer) || !this.#isInUse) return null;
    const timeMs = this.readAsLeader();
    if (timeMs === null || !this.#understands(peer)) return null;
    this.#informedPeers.add(peer);
    return { kind: 'time', term: this.#deps.raft.term, timeMs };
  }

  /** The link may have lost the time. */
  onLinkClosed(peer: NodeId): void {
    this.#informedPeers.delete(peer);
  }

  onMessage(from: NodeId, message: TimeMessage): void {
    const { clock, liveness, outbox, owner, raft } = this.#deps;
    const { term } = message;
    if (term < raft.term) return;
    if (message.kind === 'time') {
      const isLate = clock.now() - liveness.messagesReadThroughMs > unreadMsMax;
      const isBehind = (this.#own.read() ?? 0) < message.timeMs;
      if (!isLate || isBehind || !this.#own.isSet) this.#own.set(message.timeMs);
    } else if (message.kind === 'timeWanted') {
      outbox.add(from, { kind: 'timeMeasured', term, timeMs: this.#own.read() });
      owner.wakeLoop();
    } else {
      const phase = this.#update();
      if (phase?.kind !== 'measuring') return;
      phase.originByVoter.set(from, message.timeMs === null ? null : clock.now() - message.timeMs);
      this.#update();
    }
  }

  stop(): Promise<void> {
    return this.#own.stop();
  }

  get #isInUse(): boolean {
    return this.#deps.applier.state.behaviourVersion >= realTtlVersion;
  }

  get #hasExpiringFiles(): boolean {
    return this.#deps.applier.state.expiringFileCount > 0;
  }

  /** The expiry time that an entry would have without an `advanceTime`. */
  get #loggedMs(): number {
    return this.#deps.clusterTime() + this.#deps.applier.state.uncountedMs;
  }

  #understands(peer: NodeId): boolean {
    return (this.#deps.links.getProtocolVersion(peer) ?? 0) >= peerVersionFor(realTtlVersion);
  }

  /** Returns the current phase, or `null` unless this node leads and has applied an entry of its term. */
  #update(): Phase | null {
    const { applier, clock, leadingTerm: term, liveness } = this.#deps;
    if (term === null) this.#leadership = null;
    if (term === null) return null;
    const nowMs = clock.now();
    const stalledMs = liveness.stalledMs(nowMs);
    const last = this.#leadership;
    const hasGap = last?.term !== term || stalledMs - last.stalledMs > trustedStallMsMax;
    const leadership: Leadership = hasGap ? { term, stalledMs, phase: { kind: 'running' } } : last;
    leadership.stalledMs = stalledMs;
    this.#leadership = leadership;
    if (hasGap) this.#deps.owner.wakeLoop();
    if (!this.#isInUse) return leadership.phase;
    if (hasGap)
      this.#enter({
        kind: 'measuring',
        originByVoter: new Map(),
        askAtMs: nowMs,
        giveUpAtMs: null,
      });
    if (leadership.phase.kind === 'measuring') this.#measure(leadership.phase, term, nowMs);
    // The cluster has just reached `realTtlVersion`.
    else if (!this.#own.isSet) this.#own.set(this.#loggedMs);
    const { phase } = leadership;
    const isLogged =
      phase.kind === 'logging' &&
      (!this.#hasExpiringFiles || phase.uncountedMs - applier.state.uncountedMs < lagMsMin);
    if (isLogged) this.#enter({ kind: 'running' });
    return leadership.phase;
  }

  #measure(phase: Measuring, term: Term, nowMs: number): void {
    const { clusterTime, id, logger, raft, timing } = this.#deps;
    const { originByVoter } = phase;
    const readVoter = (voter: NodeId): number | null | undefined => {
      const originMs = originByVoter.get(voter);
      if (voter === id) return this.#own.read();
      return typeof originMs === 'number' ? Math.floor(nowMs - originMs) : originMs;
    };
    const agreed = findAgreedTime(raft.membership, readVoter, this.#loggedMs);
    if (agreed !== null) phase.giveUpAtMs ??= nowMs + disagreementWaitMs * getTimeoutScale(timing);
    if (agreed === null || (!agreed.isFinal && nowMs < (phase.giveUpAtMs ?? 0)))
      return this.#askIfDue(phase, term, nowMs);
    if (!agreed.isFinal && this.#hasExpiringFiles)
      logger.error(
        { next: 'check the time on each machine' },
        'clocks disagree about a downtime; files may expire late',
      );
    this.#own.set(agreed.timeMs);
    this.#informedPeers = new Set();
    this.#enter({ kind: 'logging', uncountedMs: agreed.timeMs - clusterTime(), appendAtMs: nowMs });
  }

  #askIfDue(phase: Measuring, term: Term, nowMs: number): void {
    const { id, outbox, owner, raft } = this.#deps;
    if (nowMs < phase.askAtMs) return;
    phase.askAtMs = nowMs + askEveryMs;
    for (const voter of listVoters(raft.membership))
      if (voter !== id && !phase.originByVoter.has(voter) && this.#understands(voter))
        outbox.add(voter, { kind: 'timeWanted', term });
    owner.wakeLoop();
  }

  #enter(phase: Phase): void {
    assert(this.#leadership !== null, 'only a leader has a phase');
    this.#leadership.phase = phase;
    this.#deps.owner.wakeLoop();
  }
}

const encodeAdvance = (timeMs: number): Uint8Array =>
  encodeEnvelope({
    ...{ origin: nilOrigin, session: noSession, seq: 0, ackedBelow: 0, ...noAuthorship },
    command: { kind: 'advanceTime', timeMs },
  });
