// Holds back unique keys while a restore from the current backup (K2), or another cluster with the
// same backup (K3), could issue them a second time.
import { ClusterError, limits } from '../../../base/index.ts';
import { baseName, keySpaceFile } from '../../../core/paths/index.ts';
import {
  type Command,
  extractKeySpaces,
  type KeySpaceState,
  parseKeySpace,
} from '../../../core/tree/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { overloadedError } from '../refusals.ts';
import type { KeysAtRisk, ProposalWaiter } from '../types.ts';
import { HistoryTrust } from './history-trust.ts';

type TakeKeys = Extract<Command, { readonly kind: 'takeKeys' }>;

/** A restore of a backup that contains entry `index` continues at key `safeKeyCeiling` or above. */
type CeilingMark = { readonly index: number; safeKeyCeiling: number };

type GuardedSpace = {
  nextKey: number;
  restoreSkipCount: number;
  /**
   * Keys below this one are safe to issue; -1 if the backup is not known to contain this key space.
   */
  safeKeyCeiling: number;
  /** The changes to this key space that are not known to be in the backup, in log order. */
  pendingCeilings: CeilingMark[];
};

type WaitingReply = {
  readonly keySpace: string;
  readonly requiredBackupIndex: number;
  /** One above the last key of the reply, or -1 for the form `number`, which a restore never repeats. */
  readonly endKey: number;
  readonly deadlineMs: number;
  readonly release: () => void;
  readonly onFailed: ProposalWaiter['onFailed'];
  /**
   * True if the request was applied and only its reply is delayed. False if the request itself is
   * delayed, and has not drawn any unique keys yet.
   */
  readonly isApplied: boolean;
};

export type KeyGuardDeps = {
  readonly clock: Clock;
  readonly appliedIndex: () => number;
  readonly waitingRepliesMax: number;
  readonly hasRestarted: boolean;
  /** Returns true if the last applied entry is of a live leader's term. */
  readonly isInCurrentTerm: () => boolean;
  /** Requests a backup upload now instead of at the next interval. */
  readonly requestUpload: () => void;
};

/**
 * The maximum number of changes that are tracked per key space until they are backed up. Beyond it,
 * every second one is dropped, which can only delay a reply.
 */
const marksMax = 32;
const expediteEveryMs = 1000;

/**
 * Prevents a restore from reissuing unique keys. After a restore, a key space of the `short` form
 * continues at the backed-up `nextKey` plus its `restoreSkipCount`. The guard tracks that ceiling
 * for each key space and holds back replies with keys above it. It never changes the replicated
 * state.
 */
export class KeyGuard {
  readonly #deps: KeyGuardDeps;
  readonly #trust: HistoryTrust;
  readonly #spaces = new Map<string, GuardedSpace>();
  /** Key spaces with changes that are not known to be in the backup. */
  readonly #spacesAwaitingBackup = new Map<string, GuardedSpace>();
  /** Key spaces that have issued at least half of the keys that a restore would skip. */
  readonly #spacesRunningLow = new Map<string, GuardedSpace>();
  #waitingReplies: WaitingReply[] = [];
  #hasEverDelayedReply = false;
  #supersededError: ClusterError | null = null;
  #backedUpIndex = 0;
  /**
   * When the wait for a needed backup upload started, or `null` if no upload is needed. Reset
   * whenever the backup advances.
   */
  #awaitingBackupSinceMs: number | null = null;
  #uploadRequestedAtMs = 0;
  #lastDrawIndex = 0;
  /** When to request an upload of the drawn keys, which only then count against a disk image. */
  #drawUploadDueAtMs = 0;

  constructor(deps: KeyGuardDeps) {
    this.#deps = deps;
    this.#trust = new HistoryTrust(deps.clock, deps.hasRestarted);
  }

  /**
   * The key space that will run out of safe keys first. `null` unless the backup has stalled for a
   * while.
   */
  get keysAtRisk(): KeysAtRisk | null {
    const [first] = this.#spacesRunningLow;
    // A conflict and a successor have their own alarms and remedies.
    if (this.#trust.hasConflict || this.#supersededError !== null) return null;
    if (this.#trust.isComparing(this.#backedUpIndex)) return null;
    if (first === undefined || this.#backupStalledMs < limits.backupKeysAlarmMs) return null;
    const [space, { safeKeyCeiling, nextKey }] = first;
    return { space, isExhausted: nextKey >= safeKeyCeiling };
  }

  get hasConflict(): boolean {
    return this.#trust.hasConflict;
  }

  get #backupStalledMs(): number {
    return this.#awaitingBackupSinceMs === null
      ? 0
      : this.#deps.clock.now() - this.#awaitingBackupSinceMs;
  }

  /**
   * Resets the guard from a snapshot. Earlier ceilings are dropped, since an entry that the
   * snapshot covers may have lowered a key space's `restoreSkipCount`.
   */
  load(state: KeySpaceState, index: number): void {
    for (const map of [this.#spaces, this.#spacesAwaitingBackup, this.#spacesRunningLow])
      map.clear();
    for (const [path] of extractKeySpaces(state).files.entries())
      this.onSpaceChanged(baseName(path), state, index);
  }

  /** Updates the ceiling of the key space `name`, which entry `index` may have changed. */
  onSpaceChanged(name: string, { files }: KeySpaceState, index: number): void {
    const file = files.get(keySpaceFile(name));
    const stored = file === undefined ? null : parseKeySpace(file.body);
    if (stored?.form !== 'short') return;
    const { next: nextKey, skip: restoreSkipCount } = stored;
    const safeKeyCeiling = nextKey + restoreSkipCount;
    const space = this.#spaces.get(name) ?? {
      nextKey,
      restoreSkipCount,
      safeKeyCeiling: -1,
      pendingCeilings: [],
    };
    if (restoreSkipCount < space.restoreSkipCount) {
      // The lower `restoreSkipCount` may reach the backup at any moment, so lower the earlier ceilings now.
      for (const earlier of [space, ...space.pendingCeilings]) {
        earlier.safeKeyCeiling = Math.min(earlier.safeKeyCeiling, safeKeyCeiling);
      }
    }
    space.nextKey = nextKey;
    space.restoreSkipCount = restoreSkipCount;
    this.#spaces.set(name, space);
    if (safeKeyCeiling === (space.pendingCeilings.at(-1) ?? space).safeKeyCeiling) return;
    if (space.pendingCeilings.length >= marksMax)
      space.pendingCeilings = space.pendingCeilings.filter((_, i) => i % 2 === 0);
    space.pendingCeilings.push({ index, safeKeyCeiling });
    this.#refreshSafeCeiling(name, space);
    this.#requestUploadIfNeeded();
  }

  /**
   * Records that the backup contains every change through `index`, and releases the replies that
   * are now safe.
   */
  onBackedUp(index: number): void {
    if (index <= this.#backedUpIndex) return;
    this.#backedUpIndex = index;
    for (const [name, space] of this.#spacesAwaitingBackup) this.#refreshSafeCeiling(name, space);
    this.#awaitingBackupSinceMs = null;
    this.#requestUploadIfNeeded();
    this.#drawUploadDueAtMs = this.#deps.clock.now() + limits.backupKeysUploadMs;
    this.#releaseSafeReplies();
  }

  setStoreAway(isAway: boolean): void {
    this.#trust.setStoreAway(isAway);
  }

  onConflict(): void {
    this.#trust.onConflict();
    for (const { keySpace, onFailed } of this.#waitingReplies.splice(0))
      onFailed(conflictError(keySpace));
  }

  /** Fails the requests that the node had accepted before it knew of its successor. */
  setSuperseded(error: ClusterError | null): void {
    this.#supersededError = error;
    if (error !== null) this.failAll(error);
  }

  #releaseSafeReplies(): void {
    const safe = new Set(this.#waitingReplies.filter((reply) => this.#isSafe(reply)));
    this.#waitingReplies = this.#waitingReplies.filter((reply) => !safe.has(reply));
    for (const { release } of safe) release();
  }

  /** Returns the waiter to propose `command` with, or `null` if the guard has rejected it or will call `retry` later. */
  admit(command: TakeKeys, waiter: ProposalWaiter, retry: () => void): ProposalWaiter | null {
    const refusal = this.#checkRequest(command);
    if (refusal !== null) waiter.onFailed(refusal);
    else if (this.#needsBackupProgress(command)) this.#postpone(command, waiter, retry);
    else return this.#holdReplyUntilSafe(command, waiter);
    return null;
  }

  /** Rejects a request before it consumes keys, if its reply would only time out. */
  #checkRequest({ begin, count, form, space: name }: TakeKeys): ClusterError | null {
    const { waitingRepliesMax } = this.#deps;
    const space = this.#spaces.get(name);
    if (begin !== null || (space === undefined && form !== 'short')) return null;
    if (this.#trust.hasConflict) return conflictError(name);
    if (space !== undefined && space.nextKey + count <= space.safeKeyCeiling) return null;
    const isStalled = this.#backupStalledMs >= limits.backupKeysWaitMs;
    if (isStalled && !this.#trust.isComparing(this.#backedUpIndex)) return notBackedUp(name, '');
    return this.#waitingReplies.length >= waitingRepliesMax
      ? overloadedError('requests for keys', waitingRepliesMax)
      : null;
  }

  /**
   * Returns true if the request is for keys of the `short` form and the backup's progress is still
   * unknown, as is normal just after startup.
   */
  #needsBackupProgress({ count, form, space }: TakeKeys): boolean {
    return this.#backedUpIndex === 0 && count > 0 && (form === 'short' || this.#spaces.has(space));
  }

  /**
   * Calls `propose` once the backup's progress is known. If the request times out before then, it
   * has consumed no keys.
   */
  #postpone({ space: keySpace }: TakeKeys, waiter: ProposalWaiter, propose: () => void): void {
    const { clock, waitingRepliesMax } = this.#deps;
    if (this.#waitingReplies.length >= waitingRepliesMax)
      return waiter.onFailed(overloadedError('requests for keys', waitingRepliesMax));
    this.#trust.onRequest();
    this.#waitingReplies.push({
      keySpace,
      requiredBackupIndex: 1,
      endKey: Number.POSITIVE_INFINITY,
      deadlineMs: clock.now() + limits.backupKeysWaitMs,
      release: propose,
      onFailed: (error) => waiter.onFailed(error),
      isApplied: false,
    });
    this.#hasEverDelayedReply = true;
    if (this.#waitingReplies.length === 1) this.#requestUpload();
    this.#requestUploadIfNeeded();
  }

  /** Wraps `waiter` so that it receives keys only once a restore could no longer reissue them. */
  #holdReplyUntilSafe({ space: keySpace }: TakeKeys, waiter: ProposalWaiter): ProposalWaiter {
    const { appliedIndex, clock } = this.#deps;
    const onFailed: ProposalWaiter['onFailed'] = (error) => waiter.onFailed(error);
    return {
      onFailed,
      onApplied: (reply) => {
        const release = () => waiter.onApplied(reply);
        if (reply.kind !== 'keys' || reply.form === 'uuid' || reply.count === 0) return release();
        if (this.#supersededError !== null) return onFailed(this.#supersededError);
        if (this.#trust.hasConflict) return onFailed(conflictError(keySpace));
        this.#onKeysDrawn(appliedIndex());
        const endKey = reply.form === 'short' ? reply.first + reply.count : -1;
        const deadlineMs = clock.now() + limits.backupKeysWaitMs;
        const waiting = {
          keySpace,
          requiredBackupIndex: appliedIndex(),
          endKey,
          deadlineMs,
          release,
          onFailed,
          isApplied: true,
        };
        if (this.#isSafe(waiting)) return release();
        this.#waitingReplies.push(waiting);
        this.#hasEverDelayedReply = true;
        const wasAwaitingBackup = this.#awaitingBackupSinceMs !== null;
        this.#requestUploadIfNeeded();
        const isRequested = wasAwaitingBackup || this.#awaitingBackupSinceMs !== null;
        if (!isRequested && this.#waitingReplies.length === 1) this.#requestUpload();
      },
    };
  }

  #onKeysDrawn(index: number): void {
    if (this.#lastDrawIndex <= this.#backedUpIndex)
      this.#drawUploadDueAtMs = this.#deps.clock.now() + limits.backupKeysUploadMs;
    this.#lastDrawIndex = index;
    this.#trust.onCurrentEntry(index);
    this.#trust.onRequest();
  }

  expire(nowMs: number): void {
    const { appliedIndex, isInCurrentTerm } = this.#deps;
    if (isInCurrentTerm()) this.#trust.onCurrentEntry(appliedIndex());
    const isComparing = isInCurrentTerm() && this.#trust.isComparing(this.#backedUpIndex);
    if (this.#waitingReplies.length > 0) this.#releaseSafeReplies();
    const due = this.#waitingReplies.findIndex(
      ({ deadlineMs }) => isComparing || deadlineMs > nowMs,
    );
    const expired = this.#waitingReplies.splice(0, due < 0 ? this.#waitingReplies.length : due);
    for (const { onFailed: failed, isApplied, keySpace } of expired) {
      failed(notBackedUp(keySpace, isApplied ? ' (the keys of this request are skipped)' : ''));
    }
    const isDrawOverdue =
      this.#lastDrawIndex > this.#backedUpIndex && nowMs >= this.#drawUploadDueAtMs;
    const needsUpload =
      this.#awaitingBackupSinceMs !== null ||
      this.#waitingReplies.length > 0 ||
      (isDrawOverdue && !this.#trust.hasConflict);
    if (needsUpload && nowMs - this.#uploadRequestedAtMs >= expediteEveryMs) this.#requestUpload();
  }

  failAll(error: ClusterError): void {
    for (const { onFailed: failed } of this.#waitingReplies.splice(0)) failed(error);
  }

  #isSafe({ endKey, requiredBackupIndex: index, keySpace }: WaitingReply): boolean {
    if (index <= this.#backedUpIndex) return true;
    return (
      this.#trust.mayIssue(this.#backedUpIndex) &&
      endKey <= (this.#spaces.get(keySpace)?.safeKeyCeiling ?? -1)
    );
  }

  #refreshSafeCeiling(name: string, space: GuardedSpace): void {
    const last = space.pendingCeilings.findLastIndex(({ index }) => index <= this.#backedUpIndex);
    space.safeKeyCeiling =
      space.pendingCeilings.splice(0, last + 1).at(-1)?.safeKeyCeiling ?? space.safeKeyCeiling;
    const isUnsaved = space.pendingCeilings.length > 0;
    if (isUnsaved) this.#spacesAwaitingBackup.set(name, space);
    else this.#spacesAwaitingBackup.delete(name);
    if (isUnsaved && space.safeKeyCeiling - space.nextKey <= space.restoreSkipCount / 2)
      this.#spacesRunningLow.set(name, space);
    else this.#spacesRunningLow.delete(name);
  }

  #requestUploadIfNeeded(): void {
    // After startup, every key space looks at risk until the first backup report arrives. Do not
    // request an early upload for that reason alone.
    const isProgressKnown = this.#backedUpIndex > 0 || this.#hasEverDelayedReply;
    if (
      this.#awaitingBackupSinceMs !== null ||
      this.#spacesRunningLow.size === 0 ||
      !isProgressKnown
    )
      return;
    this.#awaitingBackupSinceMs = this.#deps.clock.now();
    this.#requestUpload();
  }

  #requestUpload(): void {
    this.#uploadRequestedAtMs = this.#deps.clock.now();
    // Repeating that request would defeat the copier's backoff while the store fails.
    this.#drawUploadDueAtMs = Number.POSITIVE_INFINITY;
    this.#deps.requestUpload();
  }
}

const conflictError = (space: string): ClusterError =>
  new ClusterError(
    'ERR_STORE_REFUSED',
    `Cannot take keys of "${space}": another cluster may have issued them, because the backup store does not have this cluster's latest history; run \`doozer status\` and follow its advice`,
  );

const notBackedUp = (space: string, detail: string): ClusterError =>
  new ClusterError(
    'ERR_STORE_UNREACHABLE',
    `Cannot take keys of "${space}": they could be issued again, because the backup has not caught up within ${limits.backupKeysWaitMs} ms${detail}; check \`doozer backup status\` and retry`,
  );
