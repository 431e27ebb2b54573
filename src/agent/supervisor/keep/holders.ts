import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { parseRecord, textOf, utf8 } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { isTextOrNull, malformed } from './identity.ts';
import {
  countIn,
  holderIn,
  holderName,
  holdersFolder,
  savesFolder,
  savesOf,
  startedFolder,
  startedName,
} from './names.ts';
import { exists } from './verify.ts';

/**
 * Returns the holder that started last and the save to continue from, which is `null` if there is
 * none yet.
 */
export async function newestState(
  store: ObjectStore,
): Promise<{ readonly started: number; readonly save: string | null }> {
  const started = await lastStarted(store);
  if (started === 0) return { started, save: null };
  const save = await lastName(store, savesOf(started));
  return { started, save: save ?? (await beginningOf(store, holderName(started))) };
}

/**
 * Returns the save that a claim starts from, or `null` if it starts from local data or does not
 * exist.
 */
export async function beginningOf(store: ObjectStore, claim: string): Promise<string | null> {
  const bytes = await store.read(claim);
  if (bytes === null) return null;
  const from = parseRecord(textOf(bytes))?.['from'];
  if (isTextOrNull(from)) return from;
  throw malformed(store, claim);
}

const encodeClaim = (from: string | null): Uint8Array =>
  utf8(JSON.stringify({ from, host: hostname(), at: new Date().toISOString(), id: randomUUID() }));

/** Claims the next holder number, recording that it starts from the save `from`. */
export async function claimHolder(store: ObjectStore, from: string | null): Promise<number> {
  const claim = encodeClaim(from);
  const started = await lastStarted(store);
  // Once a new claim exists, `lastStarted` can no longer infer an expired holder from its saves.
  if (started > 0 && !(await exists(store, startedName(started))))
    await noteStarted(store, started);
  const claimed = holderIn((await lastName(store, holdersFolder)) ?? holderName(0));
  for (let holder = Math.max(claimed, started) + 1; ; holder++) {
    if (await store.claim(holderName(holder), claim)) return holder;
  }
}

/** Recreates the current holder's objects if the store has lost them. */
export async function restoreHolder(
  store: ObjectStore,
  holder: number,
  from: string | null,
): Promise<void> {
  if (!(await exists(store, startedName(holder)))) await noteStarted(store, holder);
  if (!(await exists(store, holderName(holder)))) {
    await store.claim(holderName(holder), encodeClaim(from));
  }
}

/** Returns the number of the holder that started last, or 0. */
async function lastStarted(store: ObjectStore): Promise<number> {
  const started = await lastName(store, startedFolder);
  if (started !== null) return holderIn(started);
  if ((await lastName(store, holdersFolder)) !== null) return 0;
  // An expiry rule deletes a holder's objects before its saves.
  return holderIn((await lastName(store, savesFolder)) ?? holderName(0));
}

export const noteStarted = (store: ObjectStore, holder: number): Promise<void> =>
  store.create(startedName(holder), utf8(hostname()));

/** Returns true if a later holder has started, which invalidates the saves of `holder`. */
export const isReplaced = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, startedFolder, startedName(holder));

/**
 * Returns true if a later holder number has been claimed. As far as the store knows, that holder
 * may still start.
 */
export const isClaimed = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, holdersFolder, holderName(holder));

async function hasMore(store: ObjectStore, folder: string, after: string): Promise<boolean> {
  for await (const _ of store.list(folder, after)) return true;
  return false;
}

/** Returns the number of a holder's latest save, or 0. */
export async function countOf(store: ObjectStore, holder: number): Promise<number> {
  const last = await lastName(store, savesOf(holder));
  return last === null ? 0 : countIn(last);
}

async function lastName(store: ObjectStore, folder: string): Promise<string | null> {
  let last: string | null = null;
  for await (const { name } of store.list(folder)) last = name;
  return last;
}
