// The identity object of a store: which run owns it, which key it uses, and a random id.
import { randomUUID } from 'node:crypto';
import { ClusterError, parseRecord, textOf, utf8 } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { Source } from './load.ts';
import { aboutName, packsFolder, savesFolder } from './names.ts';

export type Identity = {
  /** Distinguishes this store from another one that was created at the same address. */
  readonly id: string;
  /** The id of a lost store that the operator replaced with this one. */
  readonly replaces?: string;
};

type About = Identity & { readonly run: string; readonly keyFingerprint: string | null };

const wrong = (message: string): ClusterError => new ClusterError('ERR_BAD_ARGUMENT', message);

/**
 * Returns `null` if the store has no identity. Pass `null` as `run` to accept any run's store.
 *
 * @throws ERR_BAD_ARGUMENT if the store belongs to another run or uses another key.
 */
export async function readIdentity(
  { sealing, store }: Source,
  run: string | null,
): Promise<Identity | null> {
  const bytes = await store.read(aboutName);
  if (bytes === null) return null;
  const about = parseAbout(store, bytes);
  if (run !== null && about.run !== run) {
    throw wrong(`${store.name} belongs to the run "${about.run}"; "${run}" needs a separate store`);
  }
  checkKey(store, about, sealing.keyFingerprint);
  return about;
}

/** Creates the identity and returns the stored one, which differs if another machine was faster. */
export async function createIdentity(
  source: Source,
  run: string,
  identity: Partial<Identity>,
): Promise<Identity> {
  const { sealing, store } = source;
  const { keyFingerprint } = sealing;
  const about = { format: 1, id: randomUUID(), ...identity, run, keyFingerprint };
  await store.claim(aboutName, utf8(`${JSON.stringify(about)}\n`));
  const created = await readIdentity(source, run);
  if (created !== null) return created;
  throw new Error(`"${aboutName}" disappeared from ${store.name} right after it was written`);
}

function checkKey(store: ObjectStore, about: About, keyFingerprint: string | null): void {
  if (about.keyFingerprint === keyFingerprint) return;
  const key = about.keyFingerprint === null ? 'without a key' : `with key ${about.keyFingerprint}`;
  throw wrong(`${store.name} was created ${key}; -backup-key must match`);
}

/**
 * Returns the prefixes of the objects that a key encrypts, or `null` if this is not the store of a
 * kept directory.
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

function parseAbout(store: ObjectStore, bytes: Uint8Array): About {
  const { format, id, keyFingerprint, replaces, run } = parseRecord(textOf(bytes)) ?? {};
  if (typeof format !== 'number') throw malformed(store, aboutName);
  if (format !== 1) throw wrong(`${store.name} was written by a later release`);
  if (typeof id === 'string' && typeof run === 'string' && isTextOrNull(keyFingerprint)) {
    return { id, run, keyFingerprint, ...(typeof replaces === 'string' && { replaces }) };
  }
  throw malformed(store, aboutName);
}

export const isTextOrNull = (value: unknown): value is string | null =>
  value === null || typeof value === 'string';

export const malformed = (store: ObjectStore, name: string): ClusterError =>
  new ClusterError(
    'ERR_BACKUP_CORRUPT',
    `"${name}" in ${store.name} is malformed: restore it from a copy, or use another store`,
  );
