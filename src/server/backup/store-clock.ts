// Uses the store's clock to recognise times from a node's clock that ran ahead. The store's clock
// can be wrong too, so it counts only together with other evidence.
import { limits } from '../../base/index.ts';
import type { ObjectStore } from '../../io/interfaces/index.ts';
import type { StoredFullCopy } from './catalogue.ts';

/** Smaller differences are ordinary between machines, and in a bucket's times of whole seconds. */
const skewMsMax = 5000;

export const isAhead = (ms: number, ofMs: number): boolean => ms > ofMs + skewMsMax;

/**
 * Returns 0 for an upload time from a clock that ran ahead, as a directory's can, so that it
 * postpones no work. The margin covers the uploads since `storeNowMs` was read.
 */
export const unlessFuture = (storedAtMs: number, storeNowMs: number): number =>
  storedAtMs > storeNowMs + limits.backupMaintenanceMs ? 0 : storedAtMs;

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
