// A full copy is a snapshot stored in chunks, followed by an end object that completes it.
import { ClusterError, concatBytes, type Lineage } from '../../base/index.ts';
import {
  createSnapshotDecoder,
  encodeSnapshot,
  formatStateDigest,
  type TreeState,
} from '../../core/tree/index.ts';
import { decodeFullCopy, encodeFullCopy, type FullCopy } from '../../protocol/index.ts';
import { type BackupStore, readObject } from './catalogue.ts';
import { chunkName, formatFullCopyName, fullCopyEndName } from './names.ts';
import { corruptObjectError, seal } from './seal.ts';

const chunkBytes = 8 * 1024 * 1024;

/** `onProgress` receives a description of each step of a long operation. */
export type ProgressListener = { readonly onProgress?: (step: string) => void };

export type FullCopyOrigin = {
  readonly wallMs: number;
  readonly entryHash: Uint8Array;
  readonly isRestored: boolean;
};

/** Stores `state` as a full copy in the epoch `lineage`. @returns the copy's name. */
export async function storeFullCopy(
  { store, key, onProgress }: BackupStore & ProgressListener,
  lineage: Lineage,
  state: TreeState,
  { wallMs, entryHash, isRestored }: FullCopyOrigin,
): Promise<string> {
  const { appliedIndex: index, appliedTerm: term, clusterTime: time, membership, revision } = state;
  const digest = formatStateDigest(state);
  const full = formatFullCopyName(lineage, { index, wallMs }, digest);
  let chunks = 0;
  let buffered: Uint8Array[] = [];
  let bytes = 0;
  const put = async () => {
    const name = chunkName(full, chunks++);
    onProgress?.(`uploading chunk ${chunks} of the new full copy`);
    await store.create(name, seal(name, concatBytes(buffered), key));
    buffered = [];
    bytes = 0;
  };
  for (const chunk of encodeSnapshot(state)) {
    buffered.push(chunk);
    bytes += chunk.length;
    if (bytes >= chunkBytes) await put();
  }
  if (bytes > 0) await put();
  const end = fullCopyEndName(full);
  const meta = { index, term, time, membership, membershipAt: { index, term } };
  const copy: FullCopy = { meta, entryHash, revision, wallMs, digest, pieces: chunks, isRestored };
  await store.create(end, seal(end, encodeFullCopy(copy), key));
  return full;
}

/** Reads a full copy's metadata. @throws ERR_BACKUP_CORRUPT */
export async function readFullCopy(backupStore: BackupStore, full: string): Promise<FullCopy> {
  const copy = await readObject(backupStore, fullCopyEndName(full), decodeFullCopy);
  if (copy === null) throw corruptObjectError(fullCopyEndName(full), 'it is missing');
  return copy;
}

/**
 * Reads a full copy's state. @throws ERR_BACKUP_CORRUPT if it does not match the recorded digest
 * and index.
 */
export async function readFullState(
  backupStore: BackupStore & ProgressListener,
  full: string,
  { pieces, digest, meta }: FullCopy,
): Promise<TreeState> {
  const decoder = createSnapshotDecoder();
  let next = readChunk(backupStore, full, 0);
  for (let chunk = 0; chunk < pieces; chunk++) {
    backupStore.onProgress?.(`downloading chunk ${chunk + 1} of ${pieces} of the full copy`);
    const bytes = await next;
    if (chunk + 1 < pieces) next = readChunk(backupStore, full, chunk + 1);
    // The next iteration awaits the promise. Avoid an unhandled rejection until then.
    next.catch(() => {});
    asCorruption(full, () => decoder.push(bytes));
  }
  const state = asCorruption(full, () => decoder.finish());
  if (formatStateDigest(state) === digest && state.appliedIndex === meta.index) return state;
  throw corruptObjectError(full, 'its chunks do not match its digest or index');
}

/** Reports a snapshot decoding error as corruption of the full copy. */
function asCorruption<T>(full: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof ClusterError) throw corruptObjectError(full, error.message);
    throw error;
  }
}

async function readChunk(
  backupStore: BackupStore,
  full: string,
  chunk: number,
): Promise<Uint8Array> {
  const name = chunkName(full, chunk);
  const bytes = await readObject(backupStore, name, (body) => body);
  if (bytes === null) throw corruptObjectError(name, 'it is missing');
  return bytes;
}
