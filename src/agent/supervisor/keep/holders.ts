// A holder is a machine that owns a kept directory for a period. Each new holder claims the next
// number in the backup store, and then records that it has started.
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { decodeUtf8, parseRecord, utf8 } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { SaveNumber } from '../../run-state/index.ts';
import { isTextOrNull, malformedObjectError } from './identity.ts';
import {
  holderName,
  holderSavesPrefix,
  holdersPrefix,
  parseHolder,
  parseSaveNumber,
  savesPrefix,
  startedName,
  startedPrefix,
} from './names.ts';
import { objectExists } from './verify.ts';

/**
 * Returns the number of the directory's latest holder (owning machine) and the save to continue
 * from, which is `null` if there is none yet.
 */
export async function readLatestState(
  store: ObjectStore,
): Promise<{ readonly latestHolder: number; readonly save: string | null }> {
  const latestHolder = await lastStarted(store);
  if (latestHolder === 0) return { latestHolder, save: null };
  const save = await lastName(store, holderSavesPrefix(latestHolder));
  return { latestHolder, save: save ?? (await readBaseSave(store, holderName(latestHolder))) };
}

/**
 * Returns the name of the save that the machine with this claim loads, or `null` if it uses its
 * local data or the claim does not exist.
 */
export async function readBaseSave(store: ObjectStore, claim: string): Promise<string | null> {
  const bytes = await store.read(claim);
  if (bytes === null) return null;
  const from = parseRecord(decodeUtf8(bytes))?.['from'];
  if (isTextOrNull(from)) return from;
  throw malformedObjectError(store, claim);
}

const encodeClaim = (from: string | null): Uint8Array =>
  utf8(JSON.stringify({ from, host: hostname(), at: new Date().toISOString(), id: randomUUID() }));

/**
 * Claims the next holder number in the backup store for this machine, and records that it continues
 * from the save `from`. The number is above `used`, which a store that was rolled back may not know.
 */
export async function claimHolder(
  store: ObjectStore,
  from: string | null,
  used = 0,
): Promise<number> {
  const claim = encodeClaim(from);
  const started = await lastStarted(store);
  // If the bucket's expiry rule deleted the previous holder's `started` object, restore it now.
  // Once a new claim exists, `lastStarted` can no longer infer that holder from its saves.
  if (started > 0 && !(await objectExists(store, startedName(started))))
    await recordStarted(store, started);
  const claimed = await readLastClaim(store);
  for (let holder = Math.max(claimed, started, used) + 1; ; holder++) {
    if (await store.createIfAbsent(holderName(holder), claim)) return holder;
  }
}

/**
 * Recreates the `holders/` and `started/` objects of the directory's current holder if the backup
 * store has lost them.
 */
export async function restoreHolder(
  store: ObjectStore,
  holder: number,
  from: string | null,
): Promise<void> {
  if (!(await objectExists(store, startedName(holder)))) await recordStarted(store, holder);
  if (!(await objectExists(store, holderName(holder)))) {
    await store.createIfAbsent(holderName(holder), encodeClaim(from));
  }
}

/** Returns the highest holder number that has been claimed, or 0. */
export const readLastClaim = async (store: ObjectStore): Promise<number> =>
  parseHolder((await lastName(store, holdersPrefix)) ?? holderName(0));

/** Returns the host and the time of the latest claim, for messages. */
export async function describeLastClaim(store: ObjectStore): Promise<string> {
  const bytes = await store.read(holderName(await readLastClaim(store)));
  const { at = null, host = null } = (bytes && parseRecord(decodeUtf8(bytes))) ?? {};
  return `${JSON.stringify(host)}, at ${JSON.stringify(at)}`;
}

/** Returns the number of the holder that started last, or 0. */
async function lastStarted(store: ObjectStore): Promise<number> {
  const started = await lastName(store, startedPrefix);
  if (started !== null) return parseHolder(started);
  if ((await lastName(store, holdersPrefix)) !== null) return 0;
  // Fall back to the name of the latest save, because a bucket's expiry rule deletes the older
  // `holders/` and `started/` objects first.
  return parseHolder((await lastName(store, savesPrefix)) ?? holderName(0));
}

export const recordStarted = (store: ObjectStore, holder: number): Promise<void> =>
  store.create(startedName(holder), utf8(hostname()));

/**
 * Returns true if another machine has taken over the directory since `holder`, which invalidates
 * the saves of `holder`.
 */
export const isReplaced = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, startedPrefix, startedName(holder));

/**
 * Returns true if a later holder number has been claimed. As far as the store knows, that holder
 * may still start.
 */
export const hasLaterClaim = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, holdersPrefix, holderName(holder));

async function hasMore(store: ObjectStore, prefix: string, after: string): Promise<boolean> {
  for await (const _ of store.list(prefix, after)) return true;
  return false;
}

/** Returns the number of a holder's latest save, or 0. */
export async function readSaveCount(store: ObjectStore, holder: number): Promise<number> {
  const last = await lastName(store, holderSavesPrefix(holder));
  return last === null ? 0 : parseSaveNumber(last).count;
}

/** Returns the latest holder, and the number of its latest save. */
export async function readLatestNumber(store: ObjectStore): Promise<SaveNumber> {
  const holder = await lastStarted(store);
  return { holder, count: await readSaveCount(store, holder) };
}

async function lastName(store: ObjectStore, prefix: string): Promise<string | null> {
  let last: string | null = null;
  for await (const { name } of store.list(prefix)) last = name;
  return last;
}
