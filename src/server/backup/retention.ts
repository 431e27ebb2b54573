// Decides which objects of a backup store can be pruned.
import { assert, limits } from '../../base/index.ts';
import type { StoredFullCopy, StoredIncrement } from './catalogue.ts';
import { findCoveredIncrements } from './merge.ts';

/**
 * Retains every state of the last `everyMs`, and the state at the end of each UTC day of the last
 * `dailyMs`.
 */
export type RetentionPolicy = { readonly everyMs: number; readonly dailyMs: number };

/** All stored objects of an epoch, in order. */
export type EpochObjects = {
  readonly increments: readonly StoredIncrement[];
  /** Includes incomplete full copies. */
  readonly fullCopies: readonly StoredFullCopy[];
};

/** Times by the store's clock. */
export type RetentionTimes = {
  readonly nowMs: number;
  /** When the next epoch started, or `null` for the latest epoch. */
  readonly epochEndedAtMs: number | null;
};

const dayMs = 86_400_000;

/** Returns the complete full copies that are old enough to replace others. */
const settledFulls = ({ fullCopies }: EpochObjects, thenMs: number): StoredFullCopy[] =>
  fullCopies.filter(({ isComplete, storedAtMs }) => isComplete && storedAtMs <= thenMs);

/**
 * Returns the full copy from which the point-in-time window starts, or `null` if there is none or
 * the epoch ended before that window.
 */
export function findRetentionBase(
  objects: EpochObjects,
  { everyMs }: RetentionPolicy,
  { nowMs, epochEndedAtMs }: RetentionTimes,
): StoredFullCopy | null {
  const thenMs = nowMs - limits.backupGraceMs;
  const fromMs = thenMs - everyMs;
  if (epochEndedAtMs !== null && epochEndedAtMs <= fromMs) return null;
  return settledFulls(objects, thenMs).findLast(({ wallMs }) => wallMs <= fromMs) ?? null;
}

/**
 * Returns the names of the objects that can be deleted. The full copy `verified` is retained
 * regardless of its age.
 */
export function findPrunable(
  objects: EpochObjects,
  keep: RetentionPolicy,
  times: RetentionTimes,
  verified: string | null,
): string[] {
  const { increments, fullCopies } = objects;
  const { nowMs, epochEndedAtMs } = times;
  // Allow a grace period, because a running restore may still be reading recently expired objects.
  const thenMs = nowMs - limits.backupGraceMs;
  const settled = settledFulls(objects, thenMs);

  const kept = new Set(verified === null ? [] : [verified]);
  const untilMs = epochEndedAtMs ?? Number.POSITIVE_INFINITY;
  for (let at = thenMs - (thenMs % dayMs); at > thenMs - keep.dailyMs; at -= dayMs) {
    const full = settled.findLast(({ wallMs }) => wallMs <= at);
    if (full !== undefined && at - dayMs < untilMs) kept.add(full.prefix);
  }

  /**
   * Entries up to `through` are outside the point-in-time window. Only full copies of that period
   * are retained.
   */
  const isOver = untilMs <= thenMs - keep.everyMs;
  const base = findRetentionBase(objects, keep, times);
  const through = isOver ? Number.POSITIVE_INFINITY : (base?.index ?? 0);

  const oldFulls = fullCopies.filter(
    ({ prefix, index, isComplete, storedAtMs }) =>
      storedAtMs <= thenMs && !(isComplete && (index >= through || kept.has(prefix))),
  );
  assert(
    oldFulls.every((old) => old !== base && !(old.isComplete && old.prefix === verified)),
    'B1: retention must keep the verified full copy and the one that the retained log starts from',
  );
  const merged = new Set(
    findCoveredIncrements(
      findMergedBefore(increments, nowMs - limits.backupMergedGraceMs),
      increments,
    ),
  );
  const isOld = (log: StoredIncrement) =>
    (log.lastIndex <= through && log.storedAtMs <= thenMs) || (merged.has(log) && !log.isFinal);
  return [
    ...oldFulls.flatMap(({ objectNames }) => objectNames),
    ...increments.filter(isOld).map(({ name }) => name),
  ];
}

/**
 * Returns the merged increments that were stored by `thenMs`. The small increments that they
 * replace can be deleted.
 */
export const findMergedBefore = (
  logs: readonly StoredIncrement[],
  thenMs: number,
): StoredIncrement[] => finalIncrements(logs).filter(({ storedAtMs }) => storedAtMs <= thenMs);

export const finalIncrements = (logs: readonly StoredIncrement[]): StoredIncrement[] =>
  logs.filter(({ isFinal }) => isFinal);
