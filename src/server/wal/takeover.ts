// A process that was paused between its check of the lock and a write completes that write when it
// resumes. Its descriptors must therefore not refer to the files that the next holder writes.
import { ClusterError } from '../../base/index.ts';
import type { Disk, Logger } from '../../io/interfaces/index.ts';
import { copyBytes, createFile, syncRename, withFile } from './files.ts';
import {
  dataDirNames,
  preparedSegmentPath,
  segmentPath,
  takeoverCopyPath,
  takeoverMarkerPath,
} from './format/layout.ts';
import { listSegmentNumbers } from './segments.ts';

/** After a takeover, replaces the files that are written in place with copies. No file may be open yet. */
export async function finishTakeover(disk: Disk, logger: Logger): Promise<void> {
  if (!(await disk.exists(takeoverMarkerPath))) return;
  // Without an identity, the files are leftovers or belong to another program.
  if (await disk.exists(dataDirNames.identity)) await replaceFiles(disk, logger);
  await disk.remove(takeoverMarkerPath);
}

async function replaceFiles(disk: Disk, logger: Logger): Promise<void> {
  await disk.remove(preparedSegmentPath);
  const lastSegment = (await listSegmentNumbers(disk)).slice(-1).map(segmentPath);
  for (const path of [dataDirNames.hardState, ...lastSegment]) {
    if (!(await tryCopy(disk, path, logger))) continue;
    await disk.rename(takeoverCopyPath, path);
    await syncRename(disk, takeoverCopyPath, path);
  }
}

/** A reboot also leaves a lock behind, so a full or damaged disk must not prevent the start. */
async function tryCopy(disk: Disk, path: string, logger: Logger): Promise<boolean> {
  await disk.remove(takeoverCopyPath);
  try {
    const source = await disk.open(path, 'read');
    if (source === null) return false;
    await withFile(source, async () =>
      withFile(await createFile(disk, takeoverCopyPath), (target) => copyBytes(source, target)),
    );
    return true;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code === 'ERR_LOCKED') throw error;
    await disk.remove(takeoverCopyPath);
    logger.error(
      { file: path, error: error.message },
      'cannot protect a file from the previous holder of the lock; make sure that process has ended',
    );
    return false;
  }
}
