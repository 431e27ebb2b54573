// Decides which objects of a backup store can be pruned.
import { assert, limits } from '../../base/index.ts';
import type { FullObject, LogObject } from './catalogue.ts';
import { heldBy } from './merge.ts';

/**
 * Retains every state of the last `everyMs`, and the state at the end of each UTC day of the last
 * `dailyMs`.
 */
export type KeepRule = { readonly everyMs: number; readonly dailyMs: number };

/** All stored objects of an epoch, in order. */
export type Holdings = {
  readonly logs: readonly LogObject[];
  /** Includes incomplete full copies. */
  readonly fulls: readonly FullObject[];
};

/** Times by the store's clock. */
export type When = {
  readonly nowMs: number;
  /** When the next epoch started, or `null` for the latest epoch. */
  readonly endMs: number | null;
};

const dayMs = 86_400_000;

/** Returns the complete full copies that are old enough to replace others. */
const settledFulls = ({ fulls }: Holdings, thenMs: number): FullObject[] =>
  fulls.filter(({ isWhole, storedMs }) => isWhole && storedMs <= thenMs);

/**
 * Returns the full copy from which the point-in-time window starts, or `null` if there is none or
 * the epoch ended before that window.
 */
export function firstKept(
  held: Holdings,
  { everyMs }: KeepRule,
  { nowMs, endMs }: When,
): FullObject | null {
  const thenMs = nowMs - limits.backupGraceMs;
  const fromMs = thenMs - everyMs;
  if (endMs !== null && endMs <= fromMs) return null;
  return settledFulls(held, thenMs).findLast(({ wallMs }) => wallMs <= fromMs) ?? null;
}

/**
 * Returns the names of the objects that can be deleted. The full copy `verified` is retained
 * regardless of its age.
 */
export function superfluous(
  held: Holdings,
  keep: KeepRule,
  when: When,
  proved: string | null,
): string[] {
  const { logs, fulls } = held;
  const { nowMs, endMs } = when;
  // Allow a grace period, because a running restore may still be reading recently expired objects.
  const thenMs = nowMs - limits.backupGraceMs;
  const settled = settledFulls(held, thenMs);

  const kept = new Set(proved === null ? [] : [proved]);
  const untilMs = endMs ?? Number.POSITIVE_INFINITY;
  for (let at = thenMs - (thenMs % dayMs); at > thenMs - keep.dailyMs; at -= dayMs) {
    const full = settled.findLast(({ wallMs }) => wallMs <= at);
    if (full !== undefined && at - dayMs < untilMs) kept.add(full.full);
  }

  /**
   * Entries up to `through` are outside the point-in-time window. Only full copies of that period
   * are retained.
   */
  const isOver = untilMs <= thenMs - keep.everyMs;
  const base = firstKept(held, keep, when);
  const through = isOver ? Number.POSITIVE_INFINITY : (base?.index ?? 0);

  const oldFulls = fulls.filter(
    ({ full, index, isWhole, storedMs }) =>
      storedMs <= thenMs && !(isWhole && (index >= through || kept.has(full))),
  );
  assert(
    oldFulls.every((old) => old !== base && !(old.isWhole && old.full === proved)),
    'B1: retention keeps the verified full copy and the one that the retained log starts from',
  );
  const merged = new Set(heldBy(mergedBefore(logs, nowMs - limits.backupPartsMs), logs));
  const isOld = (log: LogObject) =>
    (log.last <= through && log.storedMs <= thenMs) || (merged.has(log) && !log.isFinal);
  return [...oldFulls.flatMap(({ names }) => names), ...logs.filter(isOld).map(({ name }) => name)];
}

/**
 * Returns the final increments that were stored by `thenMs`, whose parts can therefore be deleted.
 */
export const mergedBefore = (logs: readonly LogObject[], thenMs: number): LogObject[] =>
  finalsOf(logs).filter(({ storedMs }) => storedMs <= thenMs);

export const finalsOf = (logs: readonly LogObject[]): LogObject[] =>
  logs.filter(({ isFinal }) => isFinal);
