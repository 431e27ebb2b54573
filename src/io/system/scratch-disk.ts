import { randomUUID } from 'node:crypto';
import { openSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError, formatByteSize, limits } from '../../base/index.ts';
import type { Disk } from '../interfaces/index.ts';
import { systemErrorCode } from './failure.ts';
import { SystemFile } from './file.ts';
import { createFreeSpaceReader } from './free-space.ts';
import { RangeReader } from './range-reader.ts';

/**
 * Returns a disk for temporary files in `directory`. A file is unlinked as soon as it is created, so
 * closing it frees its space, even if the process is killed. The disk therefore always looks empty.
 *
 * @param advice  tells the user how to provide more space.
 * @param reserveBytes  the free space below which writes fail.
 */
export function createScratchDisk(
  directory: string,
  advice: string,
  reserveBytes: number = limits.diskAlarmBytes,
): Disk {
  const rangeReader = new RangeReader();
  const getFreeBytes = createFreeSpaceReader(directory);
  const failure = (reason: string, cause: unknown) =>
    new ClusterError(
      'ERR_DISK_FAILED',
      `Cannot write temporary files in "${directory}": ${reason}; ${advice}`,
      { cause },
    );

  class ScratchFile extends SystemFile {
    /** Fails before the disk is full, because a node may need the rest. */
    override async write(position: number, parts: readonly Uint8Array[]): Promise<void> {
      if (((await getFreeBytes().catch(() => null)) ?? Infinity) >= reserveBytes)
        return super.write(position, parts);
      const reason = `less than ${formatByteSize(reserveBytes)} would remain free`;
      throw failure(reason, Object.assign(new Error(reason), { code: 'ENOSPC' }));
    }

    override async sync(): Promise<void> {}
  }

  const createFile = (): ScratchFile => {
    const path = join(directory, `.doozer-${randomUUID()}`);
    try {
      const descriptor = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
      return new ScratchFile(descriptor, path, () => {});
    } catch (error) {
      throw failure(systemErrorCode(error), error);
    }
  };
  const doNothing = async (): Promise<void> => {};
  return {
    name: directory,
    open: async (_path, how) => (how === 'create' ? createFile() : null),
    readRanges: (ranges) => rangeReader.read(ranges),
    list: async () => [],
    exists: async () => false,
    makeDirectory: doNothing,
    rename: doNothing,
    remove: doNothing,
    syncDirectory: doNothing,
    lock: async () => ({ release: doNothing }),
  };
}
