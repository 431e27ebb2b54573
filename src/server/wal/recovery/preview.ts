// Computes what a start would recover, without modifying the directory.
import type { Entry } from '../../../core/raft/index.ts';
import { emptyTree } from '../../../core/tree/index.ts';
import type { Disk, RecoveredState, SnapshotSource } from '../../../io/interfaces/index.ts';
import { readSnapshot, ValueFiles, Values } from '../../values/index.ts';
import { openExisting, withFile } from '../files.ts';
import { readLayout } from '../format/snapshot-format.ts';
import { readHardState } from '../hard-state.ts';
import type { Identity } from '../identity.ts';
import { createSnapshotSource } from '../snapshots.ts';
import {
  type AppliedLog,
  applyLog,
  listFilesRead,
  type OnEvents,
  repairFromLog,
} from './apply-log.ts';
import { examineDataDir } from './examine.ts';
import { readTailCopy, withTailRewritten } from './rewrite-tail.ts';

export type ReplayedLog = AppliedLog & { readonly recovered: RecoveredState };

/** The values of the resulting state cannot be read. @throws ERR_DISK_CORRUPT */
export async function previewRecovery(
  disk: Disk,
  identity: Identity,
  onEvents?: OnEvents,
): Promise<ReplayedLog> {
  const saved = (await readHardState(disk, identity.nodeId)).latestSlot.state;
  const tail = await readTailCopy(disk);
  const asAtStart =
    tail === null || typeof tail === 'string' ? disk : withTailRewritten(disk, tail);
  const { snapshot, snapshots, entries, suspect } = await examineDataDir(
    asAtStart,
    identity,
    saved,
  );
  const path = snapshots.intact.find(({ meta }) => meta === snapshot)?.path;
  const applied = await (path === undefined
    ? applyLog(new Values(), emptyTree(), entries, onEvents)
    : withSnapshot(disk, path, (source, files) => previewLog(source, files, entries, onEvents)));
  return {
    ...applied,
    recovered: { hardState: saved, bootNumber: saved.boot, snapshot, entries, suspect },
  };
}

export async function withSnapshot<T>(
  disk: Disk,
  path: string,
  use: (source: SnapshotSource, files: ValueFiles) => Promise<T>,
): Promise<T> {
  return withFile(await openExisting(disk, path, 'read'), async (file) => {
    const source = createSnapshotSource(file, path, await readLayout(file, path));
    const files = await ValueFiles.open(disk);
    return use(source, files).finally(() => files.close());
  });
}

/** @param entries  the log after the snapshot. */
export async function previewLog(
  source: SnapshotSource,
  files: ValueFiles,
  entries: readonly Entry[],
  onEvents?: OnEvents,
): Promise<AppliedLog> {
  const values = new Values(files);
  const state = await readSnapshot(values, source);
  await repairFromLog(values, listFilesRead(state, entries), async (file, body) =>
    file.restoreBody(body),
  );
  return applyLog(values, state, entries, onEvents);
}
