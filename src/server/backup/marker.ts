// The marker that `doozer backup init` writes. Without it, nodes neither copy nor bootstrap a
// cluster, because an unmounted directory or a mistyped name also looks like an empty store. Data
// can be read without the marker, since it may have expired.
import { ClusterError, lineForShell, parseRecord, textOf, utf8 } from '../../base/index.ts';
import { clustersWithData, type Vault } from './catalogue.ts';
import { markerName } from './names.ts';
import { encryptionOf } from './stored-key.ts';

export type Marker = {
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

/** Writes the marker unless one exists. @returns the store's marker. */
export async function initStore(vault: Vault, holdsClaims: boolean): Promise<Marker> {
  const { store, key } = vault;
  const about = 'a backup of doozer clusters; keep this file, and the key file elsewhere';
  const marker: Marker = { format, keyFingerprint: key?.fingerprint ?? null, holdsClaims };
  const text = `${JSON.stringify({ about, ...marker }, null, 2)}\n`;
  if (!(await hasMarker(vault))) {
    // A marker with the wrong fingerprint would lock the right key out.
    if ((await encryptionOf(vault, await clustersWithData(store))) === 'locked')
      throw locked(vault);
    await store.claim(markerName, utf8(text));
  }
  return checkStore(vault);
}

export const hasMarker = async ({ store }: Vault): Promise<boolean> =>
  (await store.read(markerName)) !== null;

/** As `checkStore`, but also accepts a store that has data and no marker. For commands that list or restore. */
export async function checkReadable(vault: Vault): Promise<void> {
  const clusters = (await hasMarker(vault)) ? [] : await clustersWithData(vault.store);
  if (clusters.length === 0) {
    await checkStore(vault);
    return;
  }
  const encryption = await encryptionOf(vault, clusters);
  if (encryption === 'locked') throw locked(vault);
  if (encryption === 'unencrypted' && vault.key !== null)
    throw refused(`${vault.store.name} is not encrypted: omit the key`);
}

const locked = ({ store, key }: Vault): ClusterError =>
  refused(
    key === null
      ? `${store.name} contains encrypted backups, but no key was given: pass the key file with -backup-key`
      : `key ${key.fingerprint} does not decrypt the backups in ${store.name}: pass the correct key file with -backup-key`,
  );

/** Explains a missing marker in a store that has data. */
export const lostMarkerText = (vault: Vault): string =>
  `${vault.store.name} contains backups but no "${markerName}", which an expiry rule may have deleted; remove such rules, then run \`${initCommand(vault)}\``;

const initCommand = ({ store, key }: Vault): string =>
  lineForShell([
    'doozer',
    'backup',
    'init',
    ...(key === null ? [] : ['-backup-key', 'FILE']),
    store.name,
  ]);

/**
 * Reads and validates the marker. @throws ERR_STORE_REFUSED if it is missing, names another key, or
 * was written by a later release.
 */
export async function checkStore(vault: Vault): Promise<Marker> {
  const { store, key } = vault;
  const bytes = await store.read(markerName);
  if (bytes === null) {
    if ((await clustersWithData(store)).length > 0) throw refused(lostMarkerText(vault));
    throw refused(
      `${store.name} has no "${markerName}": check the name, and that the directory is mounted. Initialise a new store with \`${initCommand(vault)}\``,
    );
  }
  const marker = markerIn(bytes);
  if (marker === null) throw refused(`"${markerName}" in ${store.name} cannot be read`);
  if (marker.format > format) throw refused(`${store.name} was written by a later release`);
  const { keyFingerprint } = marker;
  if (keyFingerprint === (key?.fingerprint ?? null)) return marker;
  if (keyFingerprint === null) throw refused(`${store.name} is not encrypted: omit the key`);
  throw refused(
    `${store.name} is encrypted with key ${keyFingerprint}, ${key === null ? 'but no key was given: pass the key file with -backup-key' : `but the given file contains key ${key.fingerprint}: pass the correct key file`}`,
  );
}

function markerIn(bytes: Uint8Array): Marker | null {
  const {
    format: found,
    keyFingerprint = null,
    holdsClaims = false,
  } = parseRecord(textOf(bytes)) ?? {};
  if (typeof found !== 'number' || typeof holdsClaims !== 'boolean') return null;
  if (keyFingerprint !== null && typeof keyFingerprint !== 'string') return null;
  return { format: found, keyFingerprint, holdsClaims };
}

const refused = (why: string): ClusterError =>
  new ClusterError('ERR_STORE_REFUSED', `Cannot use the store: ${why}`);
