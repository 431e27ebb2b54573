// What an undo is going to write, in which order, and what it skips.
import { isExpiringData } from '../../base/index.ts';
import { findBlockingFiles } from '../paths/index.ts';
import { type Fingerprint, toInteger } from './fingerprint.ts';
import type { PastVersion } from './record.ts';

/** `Body` is whatever the caller needs to read the value later. */
export type Version<Body> = PastVersion & {
  readonly fingerprint: Fingerprint;
  readonly body: Body;
};

/** `past` and `current` are `null` where the file does not exist. */
export type PlannedFile<Body> = {
  readonly path: string;
  readonly past: Version<Body> | null;
  readonly current: (Version<Body> & { readonly revision: number }) | null;
  /** True if the history shows that no program made any of the writes to undo. */
  readonly isWrittenByHand?: boolean;
  /**
   * Set if the file expires or did so, and no program has written it since `past`. It is `unreported` if
   * the node is too old to tell an expiry from a lease, and `unknown` if the writes could not be read.
   */
  readonly operatorWrites?: 'known' | 'unreported' | 'unknown';
  /** True if `past` is `null` only because that version would have expired by now. */
  readonly hasPastExpired?: boolean;
  /**
   * Set if a job that the undo must not rewind has written the file since. If another client wrote last,
   * `past` is the job's last version.
   */
  readonly job?: { readonly path: string; readonly isLatestWriter: boolean };
};

/** `dependsOn` is a deleted file that must have returned first, because this step discards its value. */
type UndoStep<File> = { readonly file: File; readonly dependsOn: string | undefined };

/** Each text completes "it ...". The plan never has the last two, which arise while it is applied. */
export const skipReasons = {
  leased: 'has or had a lease or TTL, and may be a lock',
  program: 'has or had a TTL, and a program has written or deleted it',
  expired: 'would have expired by now',
  unknownWriter: 'has or had a TTL, and the backup does not show who changed it',
  oldNode: 'has or had a lease or a TTL, and the node is too old to say which',
  changedLater: 'was changed again later',
  movedAgain: 'was moved again later; undo that move first',
  createdLater: 'was deleted, but did not exist yet at that time',
  supervisor: 'belongs to "doozer run"',
  job: 'was recorded by a job, which would repeat its work',
  movedQueue: 'was moved between queues, and workers may have run its job since',
  historyGap: 'is a counter whose earlier values the history no longer has',
  busyFile: 'was rewritten so often that the history has dropped versions that this undo may need',
  conflict: 'was changed during the undo, or another file is in its way',
  lastCopy: 'has the value of a file that could not be restored',
} as const;

export type SkipReason = keyof typeof skipReasons;

export type PlanOptions = {
  /** True if one change is undone, and false for all changes since a state. */
  readonly isOneChange: boolean;
  /** Only restores deleted files. */
  readonly isOnlyDeleted: boolean;
  /** Also writes the files that were changed again later. */
  readonly isForced: boolean;
  /** Returns true for a record of `doozer run` that must stay. */
  readonly isProtected: (path: string) => boolean;
};

export const describeAction = ({
  current,
  past,
}: PlannedFile<unknown>): 'restore' | 'revert' | 'delete' =>
  past === null ? 'delete' : current === null ? 'restore' : 'revert';

export class UndoPlan<File extends PlannedFile<unknown>> {
  readonly changes: File[] = [];
  /**
   * The files to which the change wrote the value that they already had. The undo does the same, since
   * that write would otherwise protect them from the undo of an earlier change.
   */
  readonly rewrites: File[] = [];
  readonly skipped: { readonly file: File; readonly reason: SkipReason }[] = [];
  /** The files that have changed, but are in their earlier state again. */
  unchangedCount = 0;
  /** The overwritten and new files that `isOnlyDeleted` leaves alone. */
  notDeletedCount = 0;
  /** The changes that overwrite a later write, because of `isForced`. */
  forcedCount = 0;
  /** The expiries up to this one have passed. 0 if the node does not say. */
  passedExpiry = 0;
  readonly options: PlanOptions;
  /** The deleted files that a move may have taken elsewhere. */
  readonly #deleted: File[] = [];

  constructor(options: PlanOptions) {
    this.options = options;
  }

  /** Compares the two versions of a file. `isChangedLater` protects the current one. */
  add(file: File, isChangedLater: boolean): void {
    const { current, operatorWrites, past, path } = file;
    const { isForced, isOneChange, isOnlyDeleted, isProtected } = this.options;
    const isSameFile = past?.created === current?.created;
    const isOperators = operatorWrites === 'known';
    const didExpire = isExpiringData(path, past?.expiry);
    if (didExpire && (past?.expiry ?? 0) <= this.passedExpiry) {
      if (current === null) return this.skip(file, 'expired');
      if (isOperators || !(current.isLeased || isSameFile))
        return this.add({ ...file, past: null, hasPastExpired: true }, isChangedLater);
    }
    if (isOnlyDeleted && (past === null || isSameFile)) {
      if (current?.isLeased === false) this.notDeletedCount += 1;
      return;
    }
    const isSameValue = past?.fingerprint === current?.fingerprint;
    const hasNewExpiry = isOperators && didExpire && past?.expiry !== current?.expiry;
    if (isSameValue && past?.isLeased === current?.isLeased && !hasNewExpiry) {
      this.unchangedCount += 1;
      const isWritable = current?.isLeased === false || (isOperators && didExpire);
      const isRewritten = isOneChange && !isChangedLater && isWritable;
      if (isRewritten && !isOnlyDeleted && !isProtected(path) && !file.job)
        this.rewrites.push(file);
      return;
    }
    const mayHaveMoved = past?.isLeased === false || (didExpire && (isOperators || isOneChange));
    if (mayHaveMoved && !isSameFile) this.#deleted.push(file);
    const obstacle = findLeaseObstacle(file);
    const isOverwriting = isChangedLater || (isOnlyDeleted && current !== null);
    if (obstacle !== null) this.skip(file, obstacle);
    else if (!isForced && isOverwriting) this.skip(file, 'changedLater');
    else if (isProtected(path)) this.skip(file, 'supervisor');
    else if (file.job?.isLatestWriter) this.skip(file, 'job');
    else {
      this.changes.push(file);
      if (isOverwriting) this.forcedCount += 1;
    }
  }

  skip(file: File, reason: SkipReason): void {
    this.skipped.push({ file, reason });
  }

  listSkipped(reason: SkipReason): File[] {
    return this.skipped.filter((skip) => skip.reason === reason).map(({ file }) => file);
  }

  /** Returns the paths of the jobs whose records this plan does not rewind. */
  listKeptJobs(): string[] {
    const files = [...this.listSkipped('job'), ...this.changes];
    return [...new Set(files.flatMap(({ job }) => job?.path ?? []))];
  }

  listLoweredCounters(): string[] {
    return this.changes.filter(isCounterSetBack).map(({ path }) => path);
  }

  /**
   * Pairs each deleted file with a change that discards the same value, and returns the deleted file's
   * path for each such change. The history does not record moves, so a pair may be a coincidence.
   */
  findMoves(): Map<File, string> {
    const discarded = new Set(this.changes.map(({ current }) => current?.fingerprint));
    const sourcesByValue = new Map<Fingerprint, string[]>();
    for (const { past, path } of this.#deleted.toReversed()) {
      if (past === null || !discarded.has(past.fingerprint)) continue;
      const sources = sourcesByValue.get(past.fingerprint) ?? [];
      sources.push(path);
      sourcesByValue.set(past.fingerprint, sources);
    }
    const sourceByTarget = new Map<File, string>();
    for (const file of this.changes) {
      const source = file.current && sourcesByValue.get(file.current.fingerprint)?.pop();
      if (source) sourceByTarget.set(file, source);
    }
    return sourceByTarget;
  }

  /**
   * Files return in the order of their creation, so that a watcher never sees one before an older one
   * that it refers to. Deletions follow, unless they make room for a write. A file that a move
   * overwrote comes last, because it has the only copy of the value until the source has returned.
   */
  listSteps(): UndoStep<File>[] {
    const moves = this.findMoves();
    const writes = this.changes.filter(({ past }) => past !== null);
    writes.sort((a, b) => (a.past?.created ?? 0) - (b.past?.created ?? 0));
    const deletions = this.changes.filter(({ past }) => past === null);
    const blocking =
      deletions.length === 0 ? new Set() : findBlockingFiles(toPaths(deletions), toPaths(writes));
    return [
      ...deletions.filter(({ path }) => blocking.has(path)),
      ...writes.filter((file) => !moves.has(file)),
      ...deletions.filter(({ path }) => !blocking.has(path)),
      ...writes.filter((file) => moves.has(file)),
    ].map((file) => ({ file, dependsOn: moves.get(file) }));
  }
}

/**
 * Any file with a lease may be a lock, and a released lock's lease may still be alive. However, no lock is
 * taken by overwriting a permanent file.
 */
function findLeaseObstacle(file: PlannedFile<unknown>): SkipReason | null {
  const { current, operatorWrites, past, path } = file;
  const isOverwritten = past?.isLeased === false && past.created === current?.created;
  const leased = [past, isOverwritten ? null : current].filter((version) => version?.isLeased);
  if (leased.length === 0) return null;
  if (operatorWrites === 'unreported') return 'oldNode';
  if (!leased.every((version) => isExpiringData(path, version?.expiry))) return 'leased';
  if (operatorWrites === 'unknown') return 'unknownWriter';
  return operatorWrites === 'known' ? null : 'program';
}

const toPaths = (files: readonly PlannedFile<unknown>[]): Set<string> =>
  new Set(files.map(({ path }) => path));

/** A file does not record that it is a counter, so this accepts any integer that a program may have written. */
function isCounterSetBack({ current, isWrittenByHand, past }: PlannedFile<unknown>): boolean {
  if (isWrittenByHand) return false;
  // A deleted counter starts again from 0. A number that was written only once is rarely a counter.
  if (current === null || (past === null && current.created === current.revision)) return false;
  const [before, now] = [past ? toInteger(past.fingerprint) : 0n, toInteger(current.fingerprint)];
  return before !== null && now !== null && before < now;
}
