// What `doozer backup init` leaves in a store. Without it nothing is copied, restored or founded: a folder that is not
// mounted, or a name that was mistyped, is an empty store too.
import { ClusterError, lineForShell, parseRecord, textOf, utf8 } from '../base/index.ts';
import type { Vault } from './catalogue.ts';
import { markerName } from './names.ts';

export type Marker = {
  /** Of everything in the store. */
  readonly format: number;
  /** Of the key that encrypts it; `null`: it is not encrypted. */
  readonly keyFingerprint: string | null;
  /** Of two that claim one name, one loses. Without that only a person may begin an epoch. */
  readonly holdsClaims: boolean;
};

const format = 1;

/** Marks the store. @returns what stands there: it may have been marked before. */
export async function initStore(vault: Vault, holdsClaims: boolean): Promise<Marker> {
  const { store, key } = vault;
  const about = 'a backup of doozer clusters; keep this file, and the key file elsewhere';
  const marker: Marker = { format, keyFingerprint: key?.fingerprint ?? null, holdsClaims };
  const text = `${JSON.stringify({ about, ...marker }, null, 2)}\n`;
  if ((await store.read(markerName)) === null) await store.claim(markerName, utf8(text));
  return checkStore(vault);
}

/** @throws ERR_STORE_REFUSED for a store that was not marked, is of another key, or of a later release. */
export async function checkStore({ store, key }: Vault): Promise<Marker> {
  const bytes = await store.read(markerName);
  if (bytes === null) {
    throw refused(
      `${store.name} holds no "${markerName}": is its name right, and a folder mounted? A new store is marked once: \`${lineForShell(['doozer', 'backup', 'init', store.name])}\``,
    );
  }
  const marker = markerIn(bytes);
  if (marker === null) throw refused(`"${markerName}" in ${store.name} cannot be read`);
  if (marker.format > format) throw refused(`a later release wrote ${store.name}`);
  const { keyFingerprint } = marker;
  if (keyFingerprint === (key?.fingerprint ?? null)) return marker;
  if (keyFingerprint === null) throw refused(`${store.name} is not encrypted: leave out the key`);
  throw refused(
    `${store.name} is encrypted with key ${keyFingerprint}, ${key === null ? 'and none was given: name its file with -backup-key' : `and the file given holds key ${key.fingerprint}: name the file of the first`}`,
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
