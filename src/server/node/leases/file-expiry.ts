import { getDeadline, isExpiry, limits, noLease, type Term } from '../../../base/index.ts';
import { type Path, rootPath } from '../../../core/paths/index.ts';
import { type Command, type Event, StoredEvent, type TreeState } from '../../../core/tree/index.ts';
import type { CommonDeps } from '../common.ts';
import { ExpiryIndex } from './expiry-index.ts';

export type FileExpiryDeps = Pick<CommonDeps, 'clock' | 'clusterTime' | 'owner'> & {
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
  /** These are cluster times. */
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
/** Small entries, one at a time, hardly delay other writes. Once files are this late, several larger ones are in flight. */
const filesPerEntryMax = 32;
const lateMsMin = 22_000;
const filesPerLateEntryMax = 128;
const lateEntriesMax = 16;
const retryMs = 1000;
/** How far the log may lag behind the cluster time while the index has a file. */
const checkpointIntervalMs = 5000;

/**
 * Proposes, on the leader, the deletion of files whose expiry has passed. The tree checks each deadline
 * again (T11), so this decides only how late a file is deleted.
 *
 * A new leader continues the cluster time from the last entry, so this also writes that time to an idle log.
 */
export class FileExpiry {
  readonly #deps: FileExpiryDeps;
  #leadership: Leadership | null = null;

  constructor(deps: FileExpiryDeps) {
    this.#deps = deps;
  }

  /** Call with the events of every entry, once `applier.state` includes them. */
  onEvents(events: readonly Event[]): void {
    const index = this.#leadership?.index;
    if (index === undefined) return;
    for (const event of events) {
      const before = (event instanceof StoredEvent && event.previousFile?.lease) || noLease;
      if (before === event.lease) continue;
      if (isExpiry(before)) index.delete(event.path, getDeadline(before));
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
    return index !== undefined && index.earliestMs <= this.#deps.clusterTime() + ms;
  }

  /** Call periodically. */
  proposeDue(): void {
    const leadership = this.#getLeadership();
    if (leadership === null) return;
    const { index, term } = leadership;
    const nowMs = this.#deps.clusterTime();
    const { clusterTime: loggedMs, expiringFileCount } = this.#deps.applier.state;
    if (index.size === expiringFileCount) index.horizonMs = Number.POSITIVE_INFINITY;
    if (expiringFileCount === 0) leadership.lastProposalMs = nowMs;
    const needsScan = index.horizonMs <= nowMs + scanLeadMs && !leadership.isScanning;
    if (needsScan && index.size <= this.#indexSizeMax / 2) {
      index.horizonMs = Number.POSITIVE_INFINITY;
      this.#scan(leadership, rootPath);
    }
    const isLate = nowMs - index.earliestMs > lateMsMin;
    const entriesMax = isLate ? lateEntriesMax : 1;
    while (leadership.proposalsInFlight < entriesMax && nowMs >= leadership.retryAtMs) {
      const paths = index.takeDue(nowMs, isLate ? filesPerLateEntryMax : filesPerEntryMax);
      // Unlike a checkpoint, this is always backed up, so that a restore continues from its time.
      const isTimeDue = nowMs - leadership.lastProposalMs >= limits.expiryTimeIntervalMs;
      if (paths.length === 0 && !isTimeDue) break;
      this.#proposeExpiry(leadership, paths, nowMs);
    }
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

  #getLeadership(): Leadership | null {
    const { clusterTime, leadingTerm: term } = this.#deps;
    if (term === null) this.#leadership = null;
    else if (this.#leadership?.term !== term) {
      const index = new ExpiryIndex();
      index.horizonMs = 0;
      this.#leadership = {
        ...{ term, index, isScanning: false, proposalsInFlight: 0 },
        ...{ lastProposalMs: clusterTime(), retryAtMs: 0, isCheckpointInFlight: false },
      };
    }
    return this.#leadership;
  }

  #track(index: ExpiryIndex, path: Path, lease: number): void {
    if (!isExpiry(lease)) return;
    const deadlineMs = getDeadline(lease);
    if (deadlineMs >= index.horizonMs) return;
    if (deadlineMs > this.#deps.applier.state.clusterTime + indexedMs) index.horizonMs = deadlineMs;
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

  #proposeExpiry(leadership: Leadership, paths: readonly Path[], nowMs: number): void {
    const { applier, clock, clusterTime, wallMs } = this.#deps;
    leadership.proposalsInFlight++;
    leadership.lastProposalMs = nowMs;
    const wallSeconds = Math.floor((wallMs?.() ?? 0) / 1000);
    this.#propose({ kind: 'expireFiles', wallSeconds, paths }, (isApplied) => {
      leadership.proposalsInFlight--;
      if (isApplied) return clock.soon(() => this.proposeDue());
      leadership.retryAtMs = clusterTime() + retryMs;
      for (const path of paths)
        this.#track(leadership.index, path, applier.state.files.get(path)?.lease ?? noLease);
    });
  }

  #propose(command: Command, onSettled: (isApplied: boolean) => void): void {
    this.#deps.owner.propose({
      command,
      waiter: { onApplied: () => onSettled(true), onFailed: () => onSettled(false) },
    });
  }
}
