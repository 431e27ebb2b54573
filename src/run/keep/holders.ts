import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { ClusterError, parseRecord, textOf, utf8 } from '../../base/index.ts';
import type { ObjectStore } from '../../ports/index.ts';
import { readList, type Source } from './load.ts';
import {
  aboutName,
  countIn,
  holderIn,
  holderName,
  holdersFolder,
  packsFolder,
  savesFolder,
  savesOf,
  startedFolder,
  startedName,
} from './names.ts';
import type { Entry } from './save-list.ts';
import type { Saved } from './saver.ts';

type About = {
  readonly format: number;
  /** Tells this store from one that was made anew under the same name. */
  readonly id: string;
  readonly run: string;
  readonly keyFingerprint: string | null;
};

const wrong = (message: string): ClusterError => new ClusterError('ERR_BAD_ARGUMENT', message);

/**
 * Resolves with the store's id. `run`: whose folder it has to be, and whose it is from now on if it was nobody's; `null`: any
 * run's.
 *
 * @throws ERR_BAD_ARGUMENT for a store that is another one's.
 */
export async function checkStore({ sealing, store }: Source, run: string | null): Promise<string> {
  const { keyFingerprint } = sealing;
  let bytes = await store.read(aboutName);
  if (bytes === null && run !== null) {
    const about: About = { format: 1, id: randomUUID(), run, keyFingerprint };
    await store.claim(aboutName, utf8(`${JSON.stringify(about)}\n`));
    bytes = await store.read(aboutName);
  }
  if (bytes === null) throw wrong(`${store.name} holds no folder of a run`);
  const about = parseAbout(store, bytes);
  if (run !== null && about.run !== run) {
    throw wrong(
      `${store.name} holds a folder of "${about.run}"; "${run}" needs a store of its own`,
    );
  }
  checkKey(store, about, keyFingerprint);
  return about.id;
}

function checkKey(store: ObjectStore, about: About, keyFingerprint: string | null): void {
  if (about.keyFingerprint === keyFingerprint) return;
  const key = about.keyFingerprint === null ? 'without a key' : `with key ${about.keyFingerprint}`;
  throw wrong(`${store.name} was begun ${key}: -backup-key has to be the same`);
}

/**
 * Returns the prefixes of the objects that a key encrypts, or `null` if this is not the store of a kept folder.
 *
 * @throws ERR_BAD_ARGUMENT if the store does not use this key.
 */
export async function keptDataPrefixes(
  store: ObjectStore,
  keyFingerprint: string | null,
): Promise<readonly string[] | null> {
  const bytes = await store.read(aboutName);
  if (bytes === null) return null;
  checkKey(store, parseAbout(store, bytes), keyFingerprint);
  return [packsFolder, savesFolder];
}

/** The newest state: who started last, and from which save on the next one goes on. `null`: there is none yet. */
export async function newestState(
  store: ObjectStore,
): Promise<{ readonly started: number; readonly save: string | null }> {
  const started = holderIn((await lastName(store, startedFolder)) ?? `${startedFolder}0`);
  if (started === 0) return { started, save: null };
  const save = await lastName(store, savesOf(started));
  return { started, save: save ?? (await beginningOf(store, holderName(started))) };
}

/** The save from which the one with this claim begins; `null`: from what it has itself, or there is no such claim. */
async function beginningOf(store: ObjectStore, claim: string): Promise<string | null> {
  const bytes = await store.read(claim);
  if (bytes === null) return null;
  const from = parseRecord(textOf(bytes))?.['from'];
  if (isTextOrNull(from)) return from;
  throw corrupt(store, claim);
}

function parseAbout(store: ObjectStore, bytes: Uint8Array): About {
  const { format, id, keyFingerprint, run } = parseRecord(textOf(bytes)) ?? {};
  if (typeof format !== 'number') throw corrupt(store, aboutName);
  if (format !== 1) throw wrong(`a later release wrote ${store.name}`);
  if (typeof id === 'string' && typeof run === 'string' && isTextOrNull(keyFingerprint)) {
    return { format, id, run, keyFingerprint };
  }
  throw corrupt(store, aboutName);
}

const isTextOrNull = (value: unknown): value is string | null =>
  value === null || typeof value === 'string';

const corrupt = (store: ObjectStore, name: string): ClusterError =>
  new ClusterError(
    'ERR_BACKUP_CORRUPT',
    `"${name}" in ${store.name} is malformed: restore it from a copy, or use another store`,
  );

/** Claims the next number, for one who begins from the save `from`. */
export async function claimHolder(store: ObjectStore, from: string | null): Promise<number> {
  const claim = { from, host: hostname(), at: new Date().toISOString(), id: randomUUID() };
  const last = await lastName(store, holdersFolder);
  for (let holder = last === null ? 1 : holderIn(last) + 1; ; holder++) {
    if (await store.claim(holderName(holder), utf8(JSON.stringify(claim)))) return holder;
  }
}

export const noteStarted = (store: ObjectStore, holder: number): Promise<void> =>
  store.create(startedName(holder), utf8(hostname()));

/** Whether somebody has started after `holder`, whose saves are void then. */
export const isReplaced = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, startedFolder, startedName(holder));

/** Whether somebody has claimed a number after `holder`: it may still start, as far as the store knows. */
export const isClaimed = (store: ObjectStore, holder: number): Promise<boolean> =>
  hasMore(store, holdersFolder, holderName(holder));

async function hasMore(store: ObjectStore, folder: string, after: string): Promise<boolean> {
  for await (const _ of store.list(folder, after)) return true;
  return false;
}

/** How often a holder has saved. */
export async function countOf(store: ObjectStore, holder: number): Promise<number> {
  const last = await lastName(store, savesOf(holder));
  return last === null ? 0 : countIn(last);
}

async function lastName(store: ObjectStore, folder: string): Promise<string | null> {
  let last: string | null = null;
  for await (const { name } of store.list(folder)) last = name;
  return last;
}

/**
 * Removes what is needed neither now nor was when this was called last: somebody may be loading the save before the newest.
 * `before`: what was needless then. Resolves with what is needless now.
 */
export async function tidy(
  source: Source,
  holder: number,
  saved: Saved,
  before: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const { store } = source;
  const needed = new Set<string>();
  const need = (save: string, files: readonly Pick<Entry, 'parts'>[]) => {
    needed.add(save);
    for (const { parts } of files) for (const [pack] of parts) needed.add(packsFolder + pack);
  };
  need(saved.name, saved.known);
  // Nobody knows whether a later claim has failed: it may still start, from the save that it names.
  for await (const { name } of store.list(holdersFolder, holderName(holder))) {
    const from = await beginningOf(store, name);
    // It may be storing packs that no save names yet.
    if (from === null) return new Set();
    if (!needed.has(from)) need(from, (await readList(source, from)).entries);
  }
  const needless = new Set<string>();
  for (const folder of [savesFolder, packsFolder, holdersFolder, startedFolder]) {
    const isNumbered = folder === holdersFolder || folder === startedFolder;
    for await (const { name } of store.list(folder)) {
      if (isNumbered ? holderIn(name) < holder : !needed.has(name)) needless.add(name);
    }
  }
  await store.remove([...needless].filter((name) => before.has(name)));
  return needless;
}
