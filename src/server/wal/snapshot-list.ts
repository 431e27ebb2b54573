// Lists the snapshots in a data directory. Each is verified in full, because recovery must only
// build on an intact snapshot.
import type { NodeId } from '../../base/index.ts';
import type { SnapshotMeta } from '../../core/raft/index.ts';
import type { Disk, ReadableFile } from '../../io/interfaces/index.ts';
import { withFile } from './files.ts';
import { dataDirNames, isSnapshotName } from './format/layout.ts';
import { readChunk, readLayout, type SnapshotLayout } from './format/snapshot-format.ts';
import { CorruptError, corruptError } from './recovery/corrupt.ts';
import { tryRead, unreadable } from './recovery/unreadable.ts';

/** An intact, durable snapshot. */
export type StoredSnapshot = {
  readonly path: string;
  readonly meta: SnapshotMeta;
  readonly fileBytes: number;
  /**
   * True if the log is known to contain the snapshot's position or to have been restarted from it.
   */
  isConfirmedByLog: boolean;
};

export type SnapshotList = {
  /** In ascending order of index. */
  readonly intact: readonly StoredSnapshot[];
  readonly damaged: readonly { readonly path: string; readonly error: CorruptError }[];
};

/**
 * Verifies every snapshot without modifying anything. Snapshots of a node other than `owner` are
 * reported as damaged.
 */
export async function listSnapshots(disk: Disk, owner: NodeId | null): Promise<SnapshotList> {
  const intact: StoredSnapshot[] = [];
  const damaged: { path: string; error: CorruptError }[] = [];
  for (const name of await disk.list(dataDirNames.snapshots)) {
    if (!isSnapshotName(name)) continue;
    const path = `${dataDirNames.snapshots}/${name}`;
    try {
      const layout = await tryRead(async () => {
        const file = await disk.open(path, 'read');
        return (
          file &&
          withFile(file, async () => ({
            ...(await verifySnapshotFile(file, path)),
            fileBytes: await file.size(),
          }))
        );
      });
      if (layout === null) continue;
      if (layout === unreadable) {
        throw corruptError({ file: path, offset: 0, expected: 'a snapshot', found: layout });
      }
      const { nodeId, meta, fileBytes, isConfirmedByLog } = layout;
      if (owner !== null && nodeId !== owner) {
        const [expected, found] = [`a snapshot of node ${owner}`, `a snapshot of node ${nodeId}`];
        throw corruptError({ file: path, offset: 0, expected, found });
      }
      intact.push({ path, meta, fileBytes, isConfirmedByLog });
    } catch (error) {
      // A snapshot from a later release is not corrupt, so it must not be moved aside or skipped.
      if (!(error instanceof CorruptError) || error.isLaterRelease) throw error;
      damaged.push({ path, error });
    }
  }
  return { intact, damaged };
}

/**
 * Verifies the header, the trailer and every chunk.
 *
 * @throws CorruptError at the first corruption.
 */
export async function verifySnapshotFile(
  file: ReadableFile,
  path: string,
): Promise<SnapshotLayout> {
  const layout = await readLayout(file, path);
  for (let i = 0; i * layout.chunkBytes < layout.bodyBytes; i++) {
    await readChunk(file, path, layout, i);
  }
  return layout;
}
