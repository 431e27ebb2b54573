// Uses the store's clock to recognise times from a node's clock that ran ahead. The store's clock
// can be wrong too, so it counts only together with other evidence.
import { limits } from '../../base/index.ts';
import type { ObjectStore } from '../../io/interfaces/index.ts';
import type { StoredFullCopy, StoredIncrement } from './catalogue.ts';
import type { DateEntry } from './clock-steps.ts';

/** Smaller differences are ordinary between machines, and in a bucket's times of whole seconds. */
const skewMsMax = 5000;

export const isAhead = (ms: number, ofMs: number): boolean => ms > ofMs + skewMsMax;

/** The margin covers the uploads since `storeNowMs` was read. */
export const isFuture = (ms: number, storeNowMs: number): boolean =>
  ms > storeNowMs + limits.backupMaintenanceMs;

/** Returns 0 for a time from a clock that ran ahead, as a directory's can, so that it postpones no work. */
export const unlessFuture = (storedAtMs: number, storeNowMs: number): number =>
  isFuture(storedAtMs, storeNowMs) ? 0 : storedAtMs;

/** Returns `Infinity` for no objects. */
export const findFirstUploadMs = (objects: readonly { readonly storedAtMs: number }[]): number =>
  objects.reduce((ms, { storedAtMs }) => Math.min(ms, storedAtMs), Number.POSITIVE_INFINITY);

/**
 * Dates an object whose predecessor has the time `previousMs`. Times stay in order, in case the
 * clock is behind now, but a predecessor's time in the store's future is not passed on.
 */
export async function dateAfter(
  store: ObjectStore,
  previousMs: number,
  ownMs: number,
): Promise<number> {
  const wasAhead = isAhead(previousMs, ownMs) && isAhead(previousMs, await store.nowMs());
  return wasAhead ? ownMs : Math.max(previousMs, ownMs);
}

/** Returns the store's time, or `Infinity` if it cannot judge `targetMs`, which is in its future. */
export async function readStoreTime(store: ObjectStore, targetMs: number): Promise<number> {
  // A directory that is full cannot tell its time, but must remain readable.
  const nowMs = await store.nowMs().catch(() => Number.POSITIVE_INFINITY);
  return isAhead(targetMs, nowMs) ? Number.POSITIVE_INFINITY : nowMs;
}

/** Dates a full copy by its upload if its own time is also after the next copy's, or in the future. */
export const redateFullCopies = (
  fulls: readonly StoredFullCopy[],
  storeNowMs: number,
): StoredFullCopy[] =>
  fulls.map((full, at) => {
    const latestMs = Math.min(storeNowMs, fulls[at + 1]?.wallMs ?? storeNowMs);
    const isWrong = isAhead(full.wallMs, Math.max(full.storedAtMs, latestMs));
    return isWrong && Number.isFinite(storeNowMs) ? { ...full, wallMs: full.storedAtMs } : full;
  });

/** Returns the positions of the full copies in the retained log that are dated before an earlier object. */
export function findDisordered(
  fulls: readonly StoredFullCopy[],
  firstLog: StoredIncrement | null,
  storeNowMs: number,
): Set<number> {
  const disordered = new Set<number>();
  if (firstLog === null) return disordered;
  // A date after the upload or in the future is the wrong one.
  const getDate = ({ storedAtMs, wallMs }: StoredFullCopy | StoredIncrement) =>
    isAhead(wallMs, Math.min(storedAtMs, storeNowMs)) ? 0 : wallMs;
  let latestMs = 0;
  for (const [at, full] of fulls.entries()) {
    if (full.index >= firstLog.lastIndex) latestMs = Math.max(latestMs, getDate(firstLog));
    if (full.index + 1 >= firstLog.firstIndex) latestMs = Math.max(latestMs, getDate(full));
    if (isAhead(latestMs, full.wallMs)) disordered.add(at);
  }
  return disordered;
}

/**
 * Returns the position of the first full copy that a replay must pass to check the date of the last.
 * That includes the copies before it that are doubtful or dated later, as far as the log reaches.
 */
export function findFirstSuspect(
  fulls: readonly StoredFullCopy[],
  firstLog: StoredIncrement | null,
  isDoubtful: (at: number) => boolean,
): number {
  let dateMs = Infinity;
  for (let at = fulls.length - 1; at > 0; at--) {
    const [previous, full] = [fulls[at - 1] as StoredFullCopy, fulls[at] as StoredFullCopy];
    dateMs = Math.min(dateMs, full.wallMs);
    const isSuspect = isDoubtful(at - 1) || isAhead(previous.wallMs, dateMs);
    if (!isSuspect || previous.index < (firstLog?.firstIndex ?? Infinity)) return at;
  }
  return 0;
}

/** Dates the end of a replay. A copy that is dated too early would hide the states before it. */
export class StateClock {
  readonly #storeNowMs: number;
  readonly #offsets = new Set<number>();
  #last = { clusterMs: 0, wallMs: 0 };
  #latestMs = 0;

  constructor(storeNowMs: number) {
    this.#storeNowMs = storeNowMs;
  }

  readonly record: DateEntry = (reading) => {
    const { clusterMs, wallMs } = reading;
    this.#last = reading;
    this.#offsets.add(wallMs - clusterMs);
    if (wallMs <= this.#storeNowMs) this.#latestMs = Math.max(this.#latestMs, wallMs);
    return wallMs;
  };

  /** After a large step back, the earlier clock gives the time, unless that was ahead of the store's. */
  dateLastEntry(): number {
    const { clusterMs, wallMs } = this.#last;
    return [...this.#offsets]
      .map((offsetMs) => Math.round(clusterMs + offsetMs))
      .filter((ms) => ms > wallMs + limits.backupUnverifiedMs && ms <= this.#storeNowMs)
      .reduce((a, b) => Math.max(a, b), this.#latestMs);
  }
}
