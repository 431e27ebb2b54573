// Frees the space that a start needs on a full disk. No log may be open meanwhile.
import { isDiskFull, limits } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import {
  dataDirNames,
  partialSegmentPath,
  preparedSegmentPath,
  snapshotPartPath,
  stagingPath,
  takeoverCopyPath,
} from './format/layout.ts';
import { listHeadroomFiles } from './headroom-files.ts';
import { oldHistoryPartPath } from './history-file.ts';

/** The files that have no data. The ones that a node misses least come first. */
export const spareFilePaths = [
  partialSegmentPath,
  snapshotPartPath,
  takeoverCopyPath,
  stagingPath(dataDirNames.history),
  oldHistoryPartPath,
  `${dataDirNames.reserve}.part`,
  dataDirNames.startReserve,
  dataDirNames.reserve,
  preparedSegmentPath,
];

/** Returns false if there is no file left that the node can start without. */
export async function removeExpendableFile(disk: Disk): Promise<boolean> {
  // In any other directory, these names may belong to another program.
  if (!(await disk.exists(dataDirNames.identity)) && !(await disk.exists(dataDirNames.rejoin)))
    return false;
  // The other files may free nothing on a file system that needs the headroom.
  const { present } = await listHeadroomFiles(disk);
  for (const path of [...present.toReversed(), ...spareFilePaths, dataDirNames.history]) {
    if (!(await disk.exists(path))) continue;
    await disk.remove(path);
    return true;
  }
  return false;
}

export async function freeSpaceForSmallFiles(disk: Disk): Promise<void> {
  while (((await disk.getFreeBytes?.()) ?? Infinity) < limits.smallFilesBytes)
    if (!(await removeExpendableFile(disk))) return;
}

/** Runs `step`, and repeats it with more space for as long as the disk is full. */
export async function retryWithSpace<T>(disk: Disk, step: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (!isDiskFull(error) || !(await removeExpendableFile(disk))) throw error;
    }
  }
}
