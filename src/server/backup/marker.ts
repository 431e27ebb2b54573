// The marker object that `doozer backup init` writes to identify a backup store. Without it, nodes
// neither upload nor bootstrap a cluster, because an unmounted directory or a mistyped name also
// looks like an empty store. Data can be read without the marker, since it may have expired.
import {
  ClusterError,
  type ClusterId,
  decodeUtf8,
  formatShellCommand,
  parseRecord,
  utf8,
} from '../../base/index.ts';
import { unlessArchived } from './archived.ts';
import {
  type BackupStore,
  clustersWithData,
  listDataLineages,
  listFullCopies,
} from './catalogue.ts';
import type { BackupKey } from './key.ts';
import { listRecentIncrements } from './log-listing.ts';
import { fullCopyEndName, markerName } from './names.ts';
import { isCorrupt, isEncrypted, isUnencrypted, unseal } from './seal.ts';

export type StoreMarker = {
  /** The format version of all objects in the store. */
  readonly format: number;
  /** The fingerprint of the encryption key, or `null` if the store is not encrypted. */
  readonly keyFingerprint: string | null;
  /**
   * True if only one of two concurrent claims for a name succeeds. Otherwise only an operator may
   * start an epoch.
   */
  readonly holdsClaims: boolean;
};

const format = 1;

/**
 * Initialises the store by writing its marker object, unless one exists. @returns the store's
 * marker.
 */
export async function initStore(
  backupStore: BackupStore,
  holdsClaims: boolean,
): Promise<StoreMarker> {
  const { store, key } = backupStore;
  const about = 'a backup of doozer clusters; keep this file, and the key file elsewhere';
  const marker: StoreMarker = { format, keyFingerprint: key?.fingerprint ?? null, holdsClaims };
  const text = `${JSON.stringify({ about, ...marker }, null, 2)}\n`;
  if (!(await hasMarker(backupStore))) {
    // Check the key against existing data first. A marker object with the wrong key fingerprint
    // would cause the correct key to be rejected.
    if ((await detectEncryption(backupStore, await clustersWithData(store))) === 'locked')
      throw wrongKeyError(backupStore);
    await store.createIfAbsent(markerName, utf8(text));
  }
  return checkStore(backupStore);
}

export const hasMarker = async ({ store }: BackupStore): Promise<boolean> =>
  (await store.read(markerName)) !== null;

/** As `checkStore`, but also accepts a store that has data and no marker. For commands that list or restore. */
export async function checkReadable(backupStore: BackupStore): Promise<void> {
  const clusters = (await hasMarker(backupStore)) ? [] : await clustersWithData(backupStore.store);
  if (clusters.length === 0) {
    await checkStore(backupStore);
    return;
  }
  const encryption = await detectEncryption(backupStore, clusters);
  if (encryption === 'locked') throw wrongKeyError(backupStore);
  if (encryption === 'unencrypted' && backupStore.key !== null)
    throw unusableStoreError(
      `${backupStore.store.name} is not encrypted: omit the key${describeOrigin(backupStore.key)}`,
    );
}

const wrongKeyError = ({ store, key }: BackupStore): ClusterError =>
  unusableStoreError(
    key === null
      ? `${store.name} contains encrypted backups, but no key was given: pass the key file with --backup-key, or load the file of "doozer init"`
      : `key ${key.fingerprint} does not decrypt the backups in ${store.name}: pass the correct key file with --backup-key${describeOrigin(key)}`,
  );

const describeOrigin = (key: BackupKey | null): string =>
  key?.isText ? '; this key is from DOOZER_BACKUP_SECRET or, in doozerd, "backup-secret"' : '';

/** Returns the message for a store that has data but has lost its marker object. */
export const describeLostMarker = (backupStore: BackupStore): string =>
  `${backupStore.store.name} contains backups but no "${markerName}", which an expiry rule may have deleted; remove such rules, then run \`${initCommand(backupStore)}\``;

const initCommand = ({ store, key }: BackupStore): string =>
  (key?.isText ? 'DOOZER_BACKUP_SECRET=SECRET ' : '') +
  formatShellCommand([
    'doozer',
    'backup',
    'init',
    ...(key === null || key.isText ? [] : ['--backup-key', 'FILE']),
    store.name,
  ]);

/**
 * Reads and validates the store's marker object. @throws ERR_STORE_REFUSED if it is missing, names
 * another key, or was written by a later release.
 */
export async function checkStore(backupStore: BackupStore): Promise<StoreMarker> {
  const { store, key } = backupStore;
  const bytes = await store.read(markerName);
  if (bytes === null) {
    if ((await clustersWithData(store)).length > 0)
      throw unusableStoreError(describeLostMarker(backupStore));
    throw unusableStoreError(
      `${store.name} has no "${markerName}": check the name, and that the directory is mounted. Initialise a new store with \`${initCommand(backupStore)}\`${describeOrigin(key)}`,
    );
  }
  const marker = parseMarker(bytes);
  if (marker === null) throw unusableStoreError(`"${markerName}" in ${store.name} cannot be read`);
  if (marker.format > format)
    throw unusableStoreError(`${store.name} was written by a later release`);
  const { keyFingerprint } = marker;
  if (keyFingerprint === (key?.fingerprint ?? null)) return marker;
  if (keyFingerprint === null) {
    const remedy =
      (await clustersWithData(store)).length > 0
        ? 'omit the key'
        : `it has no backups yet, so delete "${markerName}" from it and run \`${initCommand(backupStore)}\`, or omit the key`;
    throw unusableStoreError(`${store.name} is not encrypted: ${remedy}${describeOrigin(key)}`);
  }
  throw unusableStoreError(
    `${store.name} is encrypted with key ${keyFingerprint}, ${key === null ? 'but no key was given: pass the key file with --backup-key, or load the file of "doozer init"' : `but ${key.isText ? 'the backup secret is' : 'the given file contains'} key ${key.fingerprint}: pass the correct key${key.isText ? '' : ' file'}`}${describeOrigin(key)}`,
  );
}

function parseMarker(bytes: Uint8Array): StoreMarker | null {
  const {
    format: storedFormat,
    keyFingerprint = null,
    holdsClaims = false,
  } = parseRecord(decodeUtf8(bytes)) ?? {};
  if (typeof storedFormat !== 'number' || typeof holdsClaims !== 'boolean') return null;
  if (keyFingerprint !== null && typeof keyFingerprint !== 'string') return null;
  return { format: storedFormat, keyFingerprint, holdsClaims };
}

const unusableStoreError = (reason: string): ClusterError =>
  new ClusterError('ERR_STORE_REFUSED', `Cannot use the store: ${reason}`);

/**
 * The number of objects to sample of each kind. It is more than one, so that a damaged object does
 * not make the correct key look wrong.
 */
const samplesPerKind = 2;

/**
 * `locked` means encrypted with a key other than the given one, if any. `unknown` means that no
 * sample is readable.
 */
type Encryption = 'opens' | 'locked' | 'unencrypted' | 'unknown';

/** Samples the latest objects of each cluster. */
async function detectEncryption(
  backupStore: BackupStore,
  clusters: readonly ClusterId[],
): Promise<Encryption> {
  const { store } = backupStore;
  let found: Encryption = 'unknown';
  for (const cluster of clusters) {
    const lineage = (await listDataLineages(store, cluster)).at(-1);
    if (lineage === undefined) continue;
    const ends = (await listFullCopies(store, lineage)).map(({ prefix }) =>
      fullCopyEndName(prefix),
    );
    const logs = (await listRecentIncrements(store, lineage)).map(({ name }) => name);
    for (const name of [...ends.slice(-samplesPerKind), ...logs.slice(-samplesPerKind)]) {
      const sample = await detectObjectEncryption(backupStore, name);
      if (sample === 'opens') return sample;
      if (sample !== 'unknown' && found !== 'locked') found = sample;
    }
  }
  return found;
}

async function detectObjectEncryption(
  { store, key }: BackupStore,
  name: string,
): Promise<Encryption> {
  const bytes = await unlessArchived(store.read(name));
  if (bytes === null || bytes === 'archived') return 'unknown';
  if (isUnencrypted(bytes)) return 'unencrypted';
  if (!isEncrypted(bytes)) return 'unknown';
  try {
    unseal(name, bytes, key);
    return 'opens';
  } catch (error) {
    if (isCorrupt(error)) return 'locked';
    throw error;
  }
}
