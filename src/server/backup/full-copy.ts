// A full copy is a snapshot stored in chunks, followed by an end object that completes it.
import { ClusterError, joined, type Lineage } from '../../base/index.ts';
import {
  digestText,
  encodeSnapshot,
  snapshotDecoder,
  type TreeState,
} from '../../core/tree/index.ts';
import { decodeFullCopy, encodeFullCopy, type FullCopy } from '../../protocol/index.ts';
import { readObject, type Vault } from './catalogue.ts';
import { endName, fullName, pieceName } from './names.ts';
import { corrupt, seal } from './seal.ts';

const pieceBytes = 8 * 1024 * 1024;

/** `progress` receives a description of each step of a long operation. */
export type Progress = { readonly progress?: (step: string) => void };

export type FullOrigin = {
  readonly wallMs: number;
  readonly entryHash: Uint8Array;
  readonly isRestored: boolean;
};

/** Stores `state` as a full copy in the epoch `lineage`. @returns the copy's name. */
export async function storeFull(
  { store, key, progress }: Vault & Progress,
  lineage: Lineage,
  state: TreeState,
  { wallMs, entryHash, isRestored }: FullOrigin,
): Promise<string> {
  const { appliedIndex: index, appliedTerm: term, clusterTime: time, membership, revision } = state;
  const digest = digestText(state);
  const full = fullName(lineage, { index, wallMs }, digest);
  let pieces = 0;
  let gathered: Uint8Array[] = [];
  let bytes = 0;
  const put = async () => {
    const name = pieceName(full, pieces++);
    progress?.(`uploading chunk ${pieces} of the new full copy`);
    await store.create(name, seal(name, joined(gathered), key));
    gathered = [];
    bytes = 0;
  };
  for (const chunk of encodeSnapshot(state)) {
    gathered.push(chunk);
    bytes += chunk.length;
    if (bytes >= pieceBytes) await put();
  }
  if (bytes > 0) await put();
  const end = endName(full);
  const meta = { index, term, time, membership, membershipAt: { index, term } };
  const copy: FullCopy = { meta, entryHash, revision, wallMs, digest, pieces, isRestored };
  await store.create(end, seal(end, encodeFullCopy(copy), key));
  return full;
}

/** Reads a full copy's metadata. @throws ERR_BACKUP_CORRUPT */
export async function readFullCopy(vault: Vault, full: string): Promise<FullCopy> {
  const copy = await readObject(vault, endName(full), decodeFullCopy);
  if (copy === null) throw corrupt(endName(full), 'it is missing');
  return copy;
}

/**
 * Reads a full copy's state. @throws ERR_BACKUP_CORRUPT if it does not match the recorded digest
 * and index.
 */
export async function readFullState(
  vault: Vault & Progress,
  full: string,
  { pieces, digest, meta }: FullCopy,
): Promise<TreeState> {
  const decoder = snapshotDecoder();
  let next = pieceOf(vault, full, 0);
  for (let piece = 0; piece < pieces; piece++) {
    vault.progress?.(`downloading chunk ${piece + 1} of ${pieces} of the full copy`);
    const bytes = await next;
    if (piece + 1 < pieces) next = pieceOf(vault, full, piece + 1);
    // The next iteration awaits the promise. Avoid an unhandled rejection until then.
    next.catch(() => {});
    wrong(full, () => decoder.push(bytes));
  }
  const state = wrong(full, () => decoder.finish());
  if (digestText(state) === digest && state.appliedIndex === meta.index) return state;
  throw corrupt(full, 'its chunks do not match its digest or index');
}

/** Reports a snapshot decoding error as corruption of the full copy. */
function wrong<T>(full: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof ClusterError) throw corrupt(full, error.message);
    throw error;
  }
}

async function pieceOf(vault: Vault, full: string, piece: number): Promise<Uint8Array> {
  const name = pieceName(full, piece);
  const bytes = await readObject(vault, name, (body) => body);
  if (bytes === null) throw corrupt(name, 'it is missing');
  return bytes;
}
