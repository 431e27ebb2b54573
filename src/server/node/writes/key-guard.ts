// Holds back unique keys of the `short` form while a restore from the current backup would issue
// them a second time (K2).
import { ClusterError, limits } from '../../../base/index.ts';
import { baseName, keySpaceFile } from '../../../core/paths/index.ts';
import {
  type Command,
  extractKeySpaces,
  type KeySpaceState,
  parseKeySpace,
} from '../../../core/tree/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { overloaded } from '../refusals.ts';
import type { KeysAtRisk, ProposalWaiter } from '../types.ts';

type TakeKeys = Extract<Command, { readonly kind: 'takeKeys' }>;

/** A restore of a backup that contains entry `index` continues at key `ceiling` or above. */
type CeilingMark = { readonly index: number; ceiling: number };

type GuardedSpace = {
  next: number;
  skip: number;
  /**
   * Keys below this one are safe to issue; -1 if the backup is not known to contain this key space.
   */
  ceiling: number;
  /** The changes to this key space that are not known to be in the backup, in log order. */
  marks: CeilingMark[];
};

type HeldReply = {
  readonly space: string;
  readonly index: number;
  /** One above the last key of the reply. */
  readonly end: number;
  readonly deadlineMs: number;
  readonly release: () => void;
  readonly failed: ProposalWaiter['failed'];
  /**
   * True if the request was applied and only its reply is delayed. False if the request itself is
   * delayed, and has not drawn any unique keys yet.
   */
  readonly isApplied: boolean;
};

export type KeyGuardDeps = {
  readonly clock: Clock;
  readonly appliedIndex: () => number;
  readonly heldMax: number;
  /** Requests a backup upload now instead of at the next interval. */
  readonly expedite: () => void;
};

/**
 * The maximum number of changes that are tracked per key space until they are backed up. Beyond it,
 * every second one is dropped, which can only delay a reply.
 */
const marksMax = 32;
const expediteEveryMs = 1000;

/**
 * Prevents a restore from reissuing unique keys. After a restore, a key space of the `short` form
 * continues at the backed-up `next` plus its `skip`. The guard tracks that ceiling for each key
 * space and holds back replies with keys above it. It never changes the replicated state.
 */
export class KeyGuard {
  readonly #deps: KeyGuardDeps;
  readonly #spaces = new Map<string, GuardedSpace>();
  /** Key spaces with changes that are not known to be in the backup. */
  readonly #unsaved = new Map<string, GuardedSpace>();
  /** Key spaces that have issued at least half of the keys that a restore would skip. */
  readonly #low = new Map<string, GuardedSpace>();
  #held: HeldReply[] = [];
  #hasHeld = false;
  #storedIndex = 0;
  /**
   * When the wait for a needed backup upload started, or `null` if no upload is needed. Reset
   * whenever the backup advances.
   */
  #waitingSinceMs: number | null = null;
  #expeditedAtMs = 0;

  constructor(deps: KeyGuardDeps) {
    this.#deps = deps;
  }

  /**
   * The key space that will run out of safe keys first. `null` unless the backup has stalled for a
   * while.
   */
  get atRisk(): KeysAtRisk | null {
    const [first] = this.#low;
    if (first === undefined || this.#stalledMs < limits.backupKeysAlarmMs) return null;
    const [space, { ceiling, next }] = first;
    return { space, isExhausted: next >= ceiling };
  }

  get #stalledMs(): number {
    return this.#waitingSinceMs === null ? 0 : this.#deps.clock.now() - this.#waitingSinceMs;
  }

  /**
   * Resets the guard from a snapshot. Earlier ceilings are dropped, since an entry that the
   * snapshot covers may have lowered a key space's `skip`.
   */
  load(state: KeySpaceState, index: number): void {
    for (const map of [this.#spaces, this.#unsaved, this.#low]) map.clear();
    for (const [path] of extractKeySpaces(state).files.entries())
      this.changed(baseName(path), state, index);
  }

  /** Updates the ceiling of the key space `name`, which entry `index` may have changed. */
  changed(name: string, { files }: KeySpaceState, index: number): void {
    const file = files.get(keySpaceFile(name));
    const stored = file === undefined ? null : parseKeySpace(file.body);
    if (stored?.form !== 'short') return;
    const { next, skip } = stored;
    const ceiling = next + skip;
    const space = this.#spaces.get(name) ?? { next, skip, ceiling: -1, marks: [] };
    if (skip < space.skip) {
      // The lower `skip` may reach the backup at any moment, so lower the earlier ceilings now.
      for (const earlier of [space, ...space.marks]) {
        earlier.ceiling = Math.min(earlier.ceiling, ceiling);
      }
    }
    space.next = next;
    space.skip = skip;
    this.#spaces.set(name, space);
    if (ceiling === (space.marks.at(-1) ?? space).ceiling) return;
    if (space.marks.length >= marksMax) space.marks = space.marks.filter((_, i) => i % 2 === 0);
    space.marks.push({ index, ceiling });
    this.#update(name, space);
    this.#expediteIfNeeded();
  }

  /**
   * Records that the backup contains every change through `index`, and releases the replies that
   * are now safe.
   */
  stored(index: number): void {
    if (index <= this.#storedIndex) return;
    this.#storedIndex = index;
    for (const [name, space] of this.#unsaved) this.#update(name, space);
    this.#waitingSinceMs = null;
    this.#expediteIfNeeded();
    const safe = this.#held.filter((reply) => this.#isSafe(reply));
    this.#held = this.#held.filter((reply) => !this.#isSafe(reply));
    for (const { release } of safe) release();
  }

  /** Returns the waiter to propose `command` with, or `null` if the guard has rejected it or will call `retry` later. */
  admit(command: TakeKeys, waiter: ProposalWaiter, retry: () => void): ProposalWaiter | null {
    const refusal = this.#refusal(command);
    if (refusal !== null) waiter.failed(refusal);
    else if (this.#needsReport(command)) this.#postpone(command, waiter, retry);
    else return this.#guard(command, waiter);
    return null;
  }

  /** Rejects a request before it consumes keys, if its reply would only time out. */
  #refusal({ begin, count, form, space: name }: TakeKeys): ClusterError | null {
    const { heldMax } = this.#deps;
    const space = this.#spaces.get(name);
    if (begin !== null || (space === undefined && form !== 'short')) return null;
    if (space !== undefined && space.next + count <= space.ceiling) return null;
    if (this.#stalledMs >= limits.backupKeysWaitMs) return notBackedUp(name, '');
    return this.#held.length >= heldMax ? overloaded('requests for keys', heldMax) : null;
  }

  /**
   * Returns true if the request is for keys of the `short` form and the backup's progress is still
   * unknown, as is normal just after startup.
   */
  #needsReport({ count, form, space }: TakeKeys): boolean {
    return this.#storedIndex === 0 && count > 0 && (form === 'short' || this.#spaces.has(space));
  }

  /**
   * Calls `propose` once the backup's progress is known. If the request times out before then, it
   * has consumed no keys.
   */
  #postpone({ space }: TakeKeys, waiter: ProposalWaiter, propose: () => void): void {
    const { clock, heldMax } = this.#deps;
    if (this.#held.length >= heldMax)
      return waiter.failed(overloaded('requests for keys', heldMax));
    this.#held.push({
      space,
      index: 1,
      end: Number.POSITIVE_INFINITY,
      deadlineMs: clock.now() + limits.backupKeysWaitMs,
      release: propose,
      failed: (error) => waiter.failed(error),
      isApplied: false,
    });
    this.#hasHeld = true;
    if (this.#held.length === 1) this.#expedite();
    this.#expediteIfNeeded();
  }

  /** Wraps `waiter` so that it receives keys only once a restore could no longer reissue them. */
  #guard({ space }: TakeKeys, waiter: ProposalWaiter): ProposalWaiter {
    const { appliedIndex, clock } = this.#deps;
    const failed: ProposalWaiter['failed'] = (error) => waiter.failed(error);
    return {
      failed,
      applied: (reply) => {
        const release = () => waiter.applied(reply);
        if (reply.kind !== 'keys' || reply.form !== 'short' || reply.count === 0) return release();
        const end = reply.first + reply.count;
        const deadlineMs = clock.now() + limits.backupKeysWaitMs;
        const held = {
          space,
          index: appliedIndex(),
          end,
          deadlineMs,
          release,
          failed,
          isApplied: true,
        };
        if (this.#isSafe(held)) return release();
        this.#held.push(held);
        this.#hasHeld = true;
        this.#expediteIfNeeded();
      },
    };
  }

  expire(nowMs: number): void {
    const due = this.#held.findIndex(({ deadlineMs }) => deadlineMs > nowMs);
    const expired = this.#held.splice(0, due < 0 ? this.#held.length : due);
    for (const { failed, isApplied, space } of expired) {
      failed(notBackedUp(space, isApplied ? ' (the keys of this request are skipped)' : ''));
    }
    if (this.#waitingSinceMs !== null && nowMs - this.#expeditedAtMs >= expediteEveryMs) {
      this.#expedite();
    }
  }

  failAll(error: ClusterError): void {
    for (const { failed } of this.#held.splice(0)) failed(error);
  }

  #isSafe({ end, index, space }: HeldReply): boolean {
    return index <= this.#storedIndex || end <= (this.#spaces.get(space)?.ceiling ?? -1);
  }

  #update(name: string, space: GuardedSpace): void {
    const last = space.marks.findLastIndex(({ index }) => index <= this.#storedIndex);
    space.ceiling = space.marks.splice(0, last + 1).at(-1)?.ceiling ?? space.ceiling;
    const isUnsaved = space.marks.length > 0;
    if (isUnsaved) this.#unsaved.set(name, space);
    else this.#unsaved.delete(name);
    if (isUnsaved && space.ceiling - space.next <= space.skip / 2) this.#low.set(name, space);
    else this.#low.delete(name);
  }

  #expediteIfNeeded(): void {
    // After startup, every key space looks at risk until the first backup report arrives. Do not
    // request an early upload for that reason alone.
    const isProgressKnown = this.#storedIndex > 0 || this.#hasHeld;
    if (this.#waitingSinceMs !== null || this.#low.size === 0 || !isProgressKnown) return;
    this.#waitingSinceMs = this.#deps.clock.now();
    this.#expedite();
  }

  #expedite(): void {
    this.#expeditedAtMs = this.#deps.clock.now();
    this.#deps.expedite();
  }
}

const notBackedUp = (space: string, detail: string): ClusterError =>
  new ClusterError(
    'ERR_STORE_UNREACHABLE',
    `Cannot take keys of "${space}": a restore would issue them again, because the backup has not caught up within ${limits.backupKeysWaitMs} ms${detail}; check \`doozer backup status\` and retry`,
  );
