// Disk faults that lose or corrupt durable data.
import { compareText, type Prng } from '../../src/base/index.ts';
import { type EntryLocation, forEachFile } from './directory-tree.ts';
import type { SimDisk } from './disk.ts';
import { type FileImage, pageBytes, sectorBytes } from './image.ts';

/** The kinds of file whose loss a node must detect, by path within the data directory. */
const kinds = ['log/', 'snapshots/', 'state', 'node'] as const;

const isCritical = (path: string): boolean =>
  path === 'state' || path === 'node' || isSegment(path) || isSnapshot(path);

const isSegment = (path: string): boolean => /^log\/\d+\.seg$/.test(path);
export const isValueFile = (path: string): boolean => path.startsWith('values/');
export const isSnapshot = (path: string): boolean => /^snapshots\/.*\.snap$/.test(path);

type DurableFile = {
  readonly path: string;
  readonly file: FileImage;
  readonly location: EntryLocation;
};

/** Returns the durable files that pass the filter, sorted by path. */
function listDurableFiles(
  disk: SimDisk,
  filter: (path: string, file: FileImage) => boolean,
): DurableFile[] {
  const found: DurableFile[] = [];
  forEachFile(disk.directoryTree.root, (path, file, location) => {
    if (filter(path, file) && disk.directoryTree.isDurable(location))
      found.push({ path, file, location });
  });
  return found.sort((a, b) => compareText(a.path, b.path));
}

/**
 * Picks a critical file. The kind is chosen first, so that the two small files are hit as often as
 * the log.
 */
function chooseFile(disk: SimDisk, filter: (file: FileImage) => boolean): DurableFile | null {
  const found = listDurableFiles(disk, (path, file) => isCritical(path) && filter(file));
  const byKind = kinds
    .map((kind) => found.filter(({ path }) => path.startsWith(kind)))
    .filter((files) => files.length > 0);
  return pickOne(pickOne(byKind, disk.prng) ?? [], disk.prng);
}

const pickOne = <T>(list: readonly T[], { below }: Prng): T | null =>
  list.length === 0 ? null : (list[below(list.length)] ?? null);

/** Damages a disk and describes the damage. Returns `null` if there was nothing to damage. */
export type Damage = (disk: SimDisk) => string | null;

/** Flips a durable bit in a critical file. */
export const flipBit: Damage = (disk) => {
  const found = chooseFile(disk, (file) => file.nonZeroDurableSectors().length > 0);
  return flip(disk, found, found?.file.nonZeroDurableSectors() ?? []);
};

/** Flips a bit at the tail of the log, in the most recently acknowledged entries. */
export const flipTailBit: Damage = (disk) => {
  const found = listDurableFiles(disk, isSegment).at(-1) ?? null;
  return flip(disk, found, found?.file.nonZeroDurableSectors().slice(-2) ?? []);
};

/** Makes a durable page of a critical file unreadable. */
export const loseSector: Damage = (disk) => {
  const found = chooseFile(disk, (file) => file.nonZeroDurableSectors().length > 0);
  const sector = pickOne(found?.file.nonZeroDurableSectors() ?? [], disk.prng);
  if (found === null || sector === null) return null;
  const page = Math.floor((sector * sectorBytes) / pageBytes);
  found.file.unreadablePages.add(page);
  return recordDamage(
    disk,
    'pagesUnreadable',
    `page ${page} of ${found.path}, which is now unreadable`,
  );
};

function flip(disk: SimDisk, found: DurableFile | null, sectors: readonly number[]): string | null {
  const sector = pickOne(sectors, disk.prng);
  if (found === null || sector === null) return null;
  const { path, file } = found;
  const at = sector * sectorBytes + disk.prng.below(file.findLastNonZeroByte(sector) + 1);
  file.flipBit(at, 1 << disk.prng.below(8));
  return recordDamage(disk, 'bitsFlipped', `a bit of byte ${at} of ${path}`);
}

/** Removes a durable directory entry, and its file with it. */
export const loseDirectoryEntry: Damage = (disk) => {
  const found = chooseFile(disk, () => true);
  if (found === null) return null;
  disk.directoryTree.loseEntry(found.location);
  return recordDamage(disk, 'entriesVanished', `the name ${found.path}`);
};

/** Truncates the latest snapshot on disk. */
export const truncateSnapshot: Damage = (disk) => {
  // Snapshot names start with a fixed-width index, so they sort by age.
  const found = listDurableFiles(disk, (path, { size }) => isSnapshot(path) && size > 0).at(-1);
  if (found === undefined) return null;
  const { path, file } = found;
  const oldSize = file.size;
  file.truncateDurably(disk.prng.below(oldSize));
  return recordDamage(disk, 'snapshotsCut', `${path} from byte ${file.size} of ${oldSize} on`);
};

/** Damages about half of the value files, each in one way. */
export const damageValues: Damage = (disk) => {
  const { below } = disk.prng;
  const found = listDurableFiles(
    disk,
    (path, file) => isValueFile(path) && file.nonZeroDurableSectors().length > 0 && below(2) === 0,
  );
  for (const each of found) {
    const how = below(4);
    if (how === 0) disk.directoryTree.loseEntry(each.location);
    else if (how === 1) each.file.unreadablePages.add(0);
    else if (how === 2) each.file.truncateDurably(below(each.file.size));
    else flip(disk, each, each.file.nonZeroDurableSectors());
    recordDamage(disk, 'valueFilesDamaged', `values of ${each.path}`);
  }
  return found.length === 0 ? null : 'values';
};

function recordDamage(
  disk: SimDisk,
  counter:
    | 'bitsFlipped'
    | 'pagesUnreadable'
    | 'entriesVanished'
    | 'snapshotsCut'
    | 'valueFilesDamaged',
  text: string,
): string {
  disk.counts[counter]++;
  disk.trace(() => `loses ${text}`);
  return text;
}

/**
 * Performs a misdirected write: the data lands in another sector of this or another file, at the
 * same offset within the sector, and the intended location keeps its old contents. Returns false if
 * no suitable target exists.
 */
export function misdirectWrite(
  disk: SimDisk,
  own: FileImage,
  ownPath: string,
  position: number,
  parts: readonly Uint8Array[],
): boolean {
  const { prng } = disk;
  let target = own;
  let path = ownPath;
  if (prng.below(4) === 0) {
    const other = chooseFile(disk, (file) => file !== own);
    if (other !== null) ({ file: target, path } = other);
  }
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const inSector = position % sectorBytes;
  const positions = Math.floor((target.size - inSector - length) / sectorBytes) + 1;
  if (positions < 1 || length === 0) return false;
  const sector = prng.below(positions);
  const at = sector * sectorBytes + inSector;
  if (target === own && at === position) return false;
  let next = at;
  for (const part of parts) {
    target.overwriteSilently(next, part);
    next += part.length;
  }
  disk.counts.misdirected++;
  disk.trace(() => `writes ${ownPath} at ${position} to ${path} at ${at}: ${length} bytes`);
  return true;
}
