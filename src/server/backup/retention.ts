// What of a store nobody needs any more.
import { assert, limits } from '../../base/index.ts';
import type { FullObject, LogObject } from './catalogue.ts';
import { heldBy } from './merge.ts';

/** Any moment of the last `everyMs`, and of the last `dailyMs` the state at the end of each day (in UTC). */
export type KeepRule = { readonly everyMs: number; readonly dailyMs: number };

/** All that a store has of an epoch, in order. */
export type Holdings = {
  readonly logs: readonly LogObject[];
  /** With those that are not whole. */
  readonly fulls: readonly FullObject[];
};

/** By the store's clock. */
export type When = {
  readonly nowMs: number;
  /** When the next epoch had begun; `null`: this is the newest. */
  readonly endMs: number | null;
};

const dayMs = 86_400_000;

/** Whole copies that are old enough to take the place of others. */
const settledFulls = ({ fulls }: Holdings, thenMs: number): FullObject[] =>
  fulls.filter(({ isWhole, storedMs }) => isWhole && storedMs <= thenMs);

/** The full copy with which all begins that is kept moment by moment; `null`: there is none, or no such moment. */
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

/** Names that may go. `proved`: a full copy that stays, whatever its age. */
export function superfluous(
  held: Holdings,
  keep: KeepRule,
  when: When,
  proved: string | null,
): string[] {
  const { logs, fulls } = held;
  const { nowMs, endMs } = when;
  // Somebody may just be reading what became superfluous since then.
  const thenMs = nowMs - limits.backupGraceMs;
  const settled = settledFulls(held, thenMs);

  const kept = new Set(proved === null ? [] : [proved]);
  const untilMs = endMs ?? Number.POSITIVE_INFINITY;
  for (let at = thenMs - (thenMs % dayMs); at > thenMs - keep.dailyMs; at -= dayMs) {
    const full = settled.findLast(({ wallMs }) => wallMs <= at);
    if (full !== undefined && at - dayMs < untilMs) kept.add(full.full);
  }

  /** Entries through here are of no moment that is kept, but for those in full copies. */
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

/** Those that have held their parts for long enough. */
export const mergedBefore = (logs: readonly LogObject[], thenMs: number): LogObject[] =>
  finalsOf(logs).filter(({ storedMs }) => storedMs <= thenMs);

export const finalsOf = (logs: readonly LogObject[]): LogObject[] =>
  logs.filter(({ isFinal }) => isFinal);
