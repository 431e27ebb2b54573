import type { TreeState } from '../../src/core/tree/index.ts';
import { matchesLocation, type ValueFile } from '../../src/server/values/index.ts';
import type { SimDisk } from '../disk/disk.ts';
import { FileImage } from '../disk/image.ts';
import { Violation } from '../witness.ts';
import { listEvicted } from './written-values.ts';

/** Checks that the disk has every evicted value of `state` (V1, V3). */
export function checkStoredValues(disk: SimDisk, state: TreeState): void {
  for (const file of listEvicted(state)) {
    const { path } = file.source as ValueFile;
    const image = disk.directoryTree.find(path);
    if (image instanceof FileImage && matchesLocation(image.read(file.offset, file.length), file))
      continue;
    throw new Violation(
      'values',
      `${disk.name} lost the value at offset ${file.offset} of ${path}, although no corruption was injected`,
    );
  }
}
