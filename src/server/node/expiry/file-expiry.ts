import { getDeadline, isExpiry, limits, noLease, type Term } from '../../../base/index.ts';
import { type Path, rootPath } from '../../../core/paths/index.ts';
import {
  type Command,
  type Event,
  getExpiryTime,
  realTtlVersion,
  StoredEvent,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { CommonDeps } from '../common.ts';
import type { ExpiryClock } from './expiry-clock.ts';
import { ExpiryIndex } from './expiry-index.ts';

export type FileExpiryDeps = Pick<CommonDeps, 'clock' | 'owner'> & {
  readonly expiryClock: Pick<ExpiryClock, 'readAsLeader'>;
  readonly applier: { readonly state: TreeState };
  readonly leadingTerm: Term | null;
  readonly wallMs: (() => number) | null;
};

/** The state for one term as leader. */
type Leadership = {
  readonly term: Term;
  readonly index: ExpiryIndex;
  isScanning: boolean;
  proposalsInFlight: number;
  /** The files that got an expiry since the last round of deletions started, and the duration of that round. */
  addedCount: number;
  roundMs: number;
  /** These are expiry times. */
  lastProposalMs: number;
  retryAtMs: number;
  isCheckpointInFlight: boolean;
};

/** The index holds files that expire within this time, and at most this share of all files. */
const indexedMs = 3_600_000;
const indexedShare = 1 / 8;
const indexSizeMin = 32_768;
/** A scan starts this long before the first omitted file expires. */
const scanLeadMs = 30_000;
const filesPerScanStep = 1024;
const filesPerEntryMax = 128;
/** Half of the proposals that the cluster's own commands may have in flight. */
const entriesPerRoundMax = 32;
/** A round of this size hardly delays other writes. */
const filesPerRoundMin = 32;
/**
 * Keeps a slow disk from slowing the deletions. Even a slow processor must delete this many files in well under a
 * millisecond, or each round of a burst would be longer than the last.
 */
const filesPerRoundMs = 4;
/** Once files are this late, the end of a burst matters more than the latency of other writes. */
const lateMsMin = 22_000;
const filesPerLateRoundMin = 2048;
const retryMs = 1000;
/** Before `realTtlVersion`, how far the log may lag behind the time while the index has a file. */
const checkpointIntervalMs = 5000;

/**
 * Proposes, on the leader, the deletion of files whose expiry has passed. The tree checks each deadline
 * again (T11), so this decides only how late a file is deleted.
 *
 * It also writes the time to an idle log, from which a leader continues if no clock has measured more.
 */
export class FileExpiry {
  readonly #deps: FileExpiryDeps;
  #leadership: Leadership | null = null;

  constructor(deps: FileExpiryDeps) {
    this.#deps = deps;
  }

  /** Call with the events of every entry, once `applier.state` includes them. */
  onEvents(events: readonly Event[]): void {
    const leadership = this.#leadership;
    if (leadership === null) return;
    const { index } = leadership;
    for (const event of events) {
      const before = (event instanceof StoredEvent && event.previousFile?.lease) || noLease;
      if (before === event.lease) continue;
      if (isExpiry(before)) index.delete(event.path, getDeadline(before));
      if (before === noLease && isExpiry(event.lease)) leadership.addedCount++;
      this.#track(index, event.path, event.lease);
    }
  }

  /** Call when the state has changed without `onEvents`. */
  reset(): void {
    this.#leadership = null;
  }

  /** Returns true if `proposeDue` may have a file to delete within `ms`. */
  isDueWithin(ms: number): boolean {
    const index = this.#leadership?.index;
    return (
      index !== undefined && index.earliestMs <= (this.#deps.expiryClock.readAsLeader() ?? 0) + ms
    );
  }

  /** Call periodically. */
  proposeDue(): void {
    const nowMs = this.#deps.expiryClock.readAsLeader();
    const leadership = this.#getLeadership(nowMs);
    if (leadership === null || nowMs === null) return;
    const { index, term } = leadership;
    const { behaviourVersion, clusterTime: loggedMs, expiringFileCount } = this.#deps.applier.state;
    if (index.size === expiringFileCount) index.horizonMs = Number.POSITIVE_INFINITY;
    if (expiringFileCount === 0) leadership.lastProposalMs = nowMs;
    const needsScan = index.horizonMs <= nowMs + scanLeadMs && !leadership.isScanning;
    if (needsScan && index.size <= this.#indexSizeMax / 2) {
      index.horizonMs = Number.POSITIVE_INFINITY;
      this.#scan(leadership, rootPath);
    }
    if (leadership.proposalsInFlight === 0 && nowMs >= leadership.retryAtMs)
      this.#startRound(leadership, nowMs);
    if (behaviourVersion >= realTtlVersion) return;
    const lagMs = nowMs - Math.max(loggedMs, leadership.lastProposalMs);
    if (index.size === 0 || lagMs < checkpointIntervalMs || leadership.isCheckpointInFlight) return;
    leadership.isCheckpointInFlight = true;
    this.#propose({ kind: 'checkpoint', term, leases: [] }, () => {
      leadership.isCheckpointInFlight = false;
    });
  }

  get #indexSizeMax(): number {
    return Math.max(indexSizeMin, this.#deps.applier.state.files.size * indexedShare);
  }

  #getLeadership(nowMs: number | null): Leadership | null {
    const { leadingTerm: term } = this.#deps;
    if (this.#leadership?.term !== term) this.#leadership = null;
    if (this.#leadership === null && term !== null && nowMs !== null) {
      const index = new ExpiryIndex();
      index.horizonMs = 0;
      this.#leadership = {
        ...{ term, index, isScanning: false, proposalsInFlight: 0, addedCount: 0, roundMs: 0 },
        ...{ lastProposalMs: nowMs, retryAtMs: 0, isCheckpointInFlight: false },
      };
    }
    return this.#leadership;
  }

  #track(index: ExpiryIndex, path: Path, lease: number): void {
    if (!isExpiry(lease)) return;
    const deadlineMs = getDeadline(lease);
    if (deadlineMs >= index.horizonMs) return;
    if (deadlineMs > getExpiryTime(this.#deps.applier.state) + indexedMs)
      index.horizonMs = deadlineMs;
    index.add(path, deadlineMs);
    index.limitTo(this.#indexSizeMax);
  }

  /** Each step reads the latest state. The events cover the files that change behind it. */
  #scan(leadership: Leadership, from: Path): void {
    if (this.#leadership !== leadership) return;
    let count = 0;
    for (const [path, { lease }] of this.#deps.applier.state.files.native.entries(from)) {
      this.#track(leadership.index, path, lease);
      if (++count < filesPerScanStep) continue;
      leadership.isScanning = true;
      return this.#deps.clock.soon(() => this.#scan(leadership, path));
    }
    leadership.isScanning = false;
  }

  /** A round may delete twice as many files as were added during the last, so it keeps up with any steady load. */
  #startRound(leadership: Leadership, nowMs: number): void {
    const { addedCount, index, lastProposalMs, roundMs } = leadership;
    const countMin = nowMs - index.earliestMs > lateMsMin ? filesPerLateRoundMin : filesPerRoundMin;
    const count = Math.max(countMin, 2 * addedCount, Math.floor(filesPerRoundMs * roundMs));
    const paths = index.takeDue(nowMs, Math.min(count, entriesPerRoundMax * filesPerEntryMax));
    leadership.addedCount = 0;
    // Unlike a checkpoint, an entry without paths is always backed up.
    if (paths.length === 0 && nowMs - lastProposalMs >= limits.expiryTimeIntervalMs)
      this.#proposeExpiry(leadership, paths, nowMs);
    for (let at = 0; at < paths.length; at += filesPerEntryMax)
      this.#proposeExpiry(leadership, paths.slice(at, at + filesPerEntryMax), nowMs);
  }

  #proposeExpiry(leadership: Leadership, paths: readonly Path[], nowMs: number): void {
    const { applier, clock, wallMs } = this.#deps;
    const startMs = clock.now();
    leadership.proposalsInFlight++;
    leadership.lastProposalMs = nowMs;
    const wallSeconds = Math.floor((wallMs?.() ?? 0) / 1000);
    this.#propose({ kind: 'expireFiles', wallSeconds, paths }, (isApplied) => {
      leadership.proposalsInFlight--;
      const tookMs = clock.now() - startMs;
      leadership.roundMs = isApplied ? tookMs : 0;
      // An applied entry may have skipped a file too, because its time can be a rounding error behind.
      for (const path of paths)
        this.#track(leadership.index, path, applier.state.files.get(path)?.lease ?? noLease);
      if (isApplied) clock.soon(() => this.proposeDue());
      else leadership.retryAtMs = nowMs + tookMs + retryMs;
    });
  }

  #propose(command: Command, onSettled: (isApplied: boolean) => void): void {
    this.#deps.owner.propose({
      command,
      waiter: { onApplied: () => onSettled(true), onFailed: () => onSettled(false) },
    });
  }
}
