// Decides which objects of a backup store can be pruned.
import { assert, limits } from '../../base/index.ts';
import type { StoredObject } from '../../io/interfaces/index.ts';
import type { StoredFullCopy, StoredIncrement } from './catalogue.ts';
import { findCoveredIncrements } from './merge.ts';
import { findFirstUploadMs, isFuture, unlessFuture } from './store-clock.ts';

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

/** A copy is made within about a day of its last write, so an earlier date may be from a wrong clock. */
const dateByUpload = (full: StoredFullCopy): StoredFullCopy => ({
  ...full,
  wallMs: Math.max(full.wallMs, full.storedAtMs - dayMs),
});

/**
 * A directory has the node's clock, so a gap between uploads may be a jump of both clocks. Returns
 * how much of the elapsed time must not count, because of a gap that ended less than a day ago.
 */
export function findDoubtfulMs(
  { fullCopies, increments }: EpochObjects,
  records: readonly { readonly storedAtMs: number }[],
  nowMs: number,
): number {
  const isOld = (it: { readonly storedAtMs: number }) => it.storedAtMs <= nowMs - dayMs;
  // The order of the log decides, because an earlier jump may have left later times.
  const [full, log] = [fullCopies.findLast(isOld), increments.findLast(isOld)];
  const last = (log?.lastIndex ?? 0) > (full?.index ?? 0) ? log : full;
  const startMs = Math.max(last?.storedAtMs ?? 0, records.findLast(isOld)?.storedAtMs ?? 0);
  const recent = [...fullCopies, ...increments, ...records].filter((it) => !isOld(it));
  const gapMs = Math.min(nowMs, findFirstUploadMs(recent)) - startMs;
  if (gapMs > limits.backupUnverifiedMs) return nowMs - startMs;
  return Math.max(0, gapMs - limits.backupGraceMs);
}

/** Returns the records of test restores that `findDoubtfulMs` no longer needs, or that are misdated. */
export const findObsoleteVerifications = (
  records: readonly StoredObject[],
  nowMs: number,
): StoredObject[] =>
  records.filter(
    ({ storedAtMs }, at) =>
      isFuture(storedAtMs, nowMs) || (records[at + 1]?.storedAtMs ?? nowMs) <= nowMs - dayMs,
  );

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
  // A clock that was behind may have dated a copy of recent entries.
  const recent = objects.increments.find(
    ({ storedAtMs }) => unlessFuture(storedAtMs, nowMs) > nowMs - everyMs,
  );
  const isBase = (full: StoredFullCopy) =>
    dateByUpload(full).wallMs <= fromMs && (recent === undefined || full.index < recent.lastIndex);
  return settledFulls(objects, thenMs).findLast(isBase) ?? null;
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

  const kept = new Set(verified === null ? [] : [verified]);
  const untilMs = epochEndedAtMs ?? Number.POSITIVE_INFINITY;
  const settled = settledFulls(objects, thenMs);
  // Either time may be wrong: copying a store resets those of its uploads.
  for (const fulls of [settled, settled.map(dateByUpload)]) {
    for (const [at, { prefix, wallMs }] of fulls.entries()) {
      const dayEndMs = Math.ceil(Math.max(wallMs, thenMs - keep.dailyMs + 1) / dayMs) * dayMs;
      // Only neighbours are compared, so that a copy with a wrong date displaces no other.
      const nextMs = fulls[at + 1]?.wallMs ?? Number.POSITIVE_INFINITY;
      const isLastOfDay = nextMs > dayEndMs && dayEndMs <= thenMs;
      if ((isLastOfDay || nextMs < wallMs) && dayEndMs - dayMs < untilMs) kept.add(prefix);
    }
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
