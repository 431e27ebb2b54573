// The identity object of a store: which run owns it, which key it uses, and a random id.
import { randomUUID } from 'node:crypto';
import { ClusterError, decodeUtf8, parseRecord, utf8 } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { SaveSource } from './load.ts';
import { identityName, packsPrefix, savesPrefix } from './names.ts';

export type KeptStoreIdentity = {
  /** Distinguishes this store from another one that was created at the same address. */
  readonly id: string;
  /** The id of a lost store that the operator replaced with this one. */
  readonly replaces?: string;
};

type IdentityObject = KeptStoreIdentity & {
  readonly run: string;
  readonly keyFingerprint: string | null;
};

const badArgument = (message: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', message);

/**
 * Returns `null` if the store has no identity. Pass `null` as `run` to accept any run's store.
 *
 * @throws ERR_BAD_ARGUMENT if the store belongs to another run or uses another key.
 */
export async function readIdentity(
  { sealing, store }: SaveSource,
  run: string | null,
): Promise<KeptStoreIdentity | null> {
  const bytes = await store.read(identityName);
  if (bytes === null) return null;
  const storedIdentity = parseIdentity(store, bytes);
  if (run !== null && storedIdentity.run !== run) {
    throw badArgument(
      `${store.name} belongs to the run "${storedIdentity.run}"; "${run}" needs a separate store`,
    );
  }
  checkKey(store, storedIdentity, sealing.keyFingerprint);
  return storedIdentity;
}

/** Creates the identity and returns the stored one, which differs if another machine was faster. */
export async function createIdentity(
  source: SaveSource,
  run: string,
  identity: Partial<KeptStoreIdentity>,
): Promise<KeptStoreIdentity> {
  const { sealing, store } = source;
  const { keyFingerprint } = sealing;
  const storedIdentity = { format: 1, id: randomUUID(), ...identity, run, keyFingerprint };
  await store.createIfAbsent(identityName, utf8(`${JSON.stringify(storedIdentity)}\n`));
  const created = await readIdentity(source, run);
  if (created !== null) return created;
  throw new Error(`"${identityName}" disappeared from ${store.name} right after it was written`);
}

function checkKey(
  store: ObjectStore,
  storedIdentity: IdentityObject,
  keyFingerprint: string | null,
): void {
  if (storedIdentity.keyFingerprint === keyFingerprint) return;
  const key =
    storedIdentity.keyFingerprint === null
      ? 'without a key'
      : `with key ${storedIdentity.keyFingerprint}`;
  throw badArgument(`${store.name} was created ${key}; --backup-key must match`);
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
  const bytes = await store.read(identityName);
  if (bytes === null) return null;
  checkKey(store, parseIdentity(store, bytes), keyFingerprint);
  return [packsPrefix, savesPrefix];
}

function parseIdentity(store: ObjectStore, bytes: Uint8Array): IdentityObject {
  const { format, id, keyFingerprint, replaces, run } = parseRecord(decodeUtf8(bytes)) ?? {};
  if (typeof format !== 'number') throw malformedObjectError(store, identityName);
  if (format !== 1) throw badArgument(`${store.name} was written by a later release`);
  if (typeof id === 'string' && typeof run === 'string' && isTextOrNull(keyFingerprint)) {
    return { id, run, keyFingerprint, ...(typeof replaces === 'string' && { replaces }) };
  }
  throw malformedObjectError(store, identityName);
}

export const isTextOrNull = (value: unknown): value is string | null =>
  value === null || typeof value === 'string';

export const malformedObjectError = (store: ObjectStore, name: string): ClusterError =>
  new ClusterError(
    'ERR_BACKUP_CORRUPT',
    `"${name}" in ${store.name} is malformed: restore it from a copy, or use another store`,
  );
