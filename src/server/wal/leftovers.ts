// Bounds `aside/` and `damaged/`. Only redundant files are deleted, so anything that may be the only
// copy of some data stays until an operator removes it.
import { ClusterError, isDiskFull, type Lineage, limits, sameLineage } from '../../base/index.ts';
import type { Disk, LeftoverFacts, Logger } from '../../io/interfaces/index.ts';
import { createFile, withFile } from './files.ts';
import { dataDirNames, headerBytes, isDivergedStateName } from './format/layout.ts';
import { decodeHeader } from './format/segment-header.ts';
import { readIdentity } from './identity.ts';

const { aside, damaged, history, log, snapshots, values } = dataDirNames;

/** An empty file in a copy. The cluster's log continues the copy's committed entries. */
const continuedName = 'continued';
/** Replaces `continued` once the node has caught up, which shows that all data was readable. */
const redundantName = 'redundant';
/** A copy is renamed before it is deleted, so that a crash cannot leave an unmarked part of it. */
const deletedPath = `${aside}/deleted`;

type Leftover = { readonly path: string; readonly bytes: number };

/** Returns the paths of the copies in `aside/`, the latest first. */
export async function listAsideCopies(disk: Disk): Promise<string[]> {
  const numbers = (await disk.list(aside)).filter((name) => /^\d+$/.test(name));
  return numbers.sort((a, b) => Number(b) - Number(a)).map((number) => `${aside}/${number}`);
}

export const openForReading = (disk: Disk, copy: string): Disk => ({
  ...disk,
  open: (path, how) => disk.open(`${copy}/${path}`, how),
  list: (path) => disk.list(`${copy}/${path}`),
  exists: (path) => disk.exists(`${copy}/${path}`),
});

/** Needs no sync, because a copy without the mark is only retained for longer. */
export async function markContinued(disk: Disk, copy: string): Promise<void> {
  try {
    await (await createFile(disk, `${copy}/${continuedName}`)).close();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

/** A mark is written after the move, so its directory is never that of an interrupted one. */
export const leftoverMarkNames = [continuedName, redundantName];

export async function pruneLeftovers(
  disk: Disk,
  logger: Logger,
  facts: LeftoverFacts,
): Promise<void> {
  if (await disk.exists(deletedPath)) await disk.remove(deletedPath);
  const copies = await listRedundantCopies(disk, facts);
  const files = facts.isCaughtUp ? await listRedundantFiles(disk, damaged, facts.lineage) : [];
  const surplus = copies.slice(limits.redundantCopiesMax);
  const freeBytes = facts.isShort ? 0 : ((await disk.getFreeBytes?.()) ?? Infinity);
  let allowedBytes = (freeBytes * limits.leftoverPercentMax) / 100;
  for (const leftover of [...files, ...copies]) {
    if (leftover.bytes <= allowedBytes && !surplus.includes(leftover)) {
      allowedBytes -= leftover.bytes;
      continue;
    }
    if (copies.includes(leftover)) await removeCopy(disk, leftover.path);
    else await disk.remove(leftover.path);
    logger.info(leftover, 'deleted a redundant copy of earlier data');
  }
}

async function removeCopy(disk: Disk, path: string): Promise<void> {
  await disk.rename(path, deletedPath);
  await disk.syncDirectory(aside);
  await disk.remove(deletedPath);
}

/** Marks the copies that have become redundant, and returns all such copies, the latest first. */
async function listRedundantCopies(disk: Disk, facts: LeftoverFacts): Promise<Leftover[]> {
  const copies: Leftover[] = [];
  for (const path of await listAsideCopies(disk)) {
    const names = await disk.list(path);
    const isNew = facts.isCaughtUp && names.includes(continuedName);
    if (!isNew && !names.includes(redundantName)) continue;
    if (!(await hasOnlyDataOf(disk, path, facts.lineage))) continue;
    if (isNew) await disk.rename(`${path}/${continuedName}`, `${path}/${redundantName}`);
    copies.push({ path, bytes: await measureCopy(disk, path) });
  }
  return copies;
}

/** A restore or a new epoch may have dropped writes that a copy from before it still has. */
async function hasOnlyDataOf(disk: Disk, copy: string, lineage: Lineage): Promise<boolean> {
  const identity = await readIdentity(openForReading(disk, copy)).catch(ignoreUnreadable);
  if (!identity?.lineage || !sameLineage(identity.lineage, lineage)) return false;
  const redundant = await listRedundantFiles(disk, `${copy}/${damaged}`, lineage);
  return redundant.length === (await disk.list(`${copy}/${damaged}`)).length;
}

/**
 * Returns the diverged states, and the segments of this epoch, whose committed entries a node that
 * has caught up has applied. A damaged snapshot does not name its epoch.
 */
async function listRedundantFiles(
  disk: Disk,
  directory: string,
  lineage: Lineage,
): Promise<Leftover[]> {
  const files: Leftover[] = [];
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    if (
      isDivergedStateName(name) ||
      (await isSegmentOf(disk, path, lineage).catch(ignoreUnreadable))
    )
      files.push({ path, bytes: await measureFile(disk, path) });
  }
  return files;
}

async function isSegmentOf(disk: Disk, path: string, lineage: Lineage): Promise<boolean> {
  const file = await disk.open(path, 'read');
  if (file === null) return false;
  const decoded = decodeHeader(await withFile(file, () => file.read(0, headerBytes)));
  const found = typeof decoded === 'string' ? null : decoded.header.lineage;
  return found !== null && sameLineage(found, lineage);
}

function ignoreUnreadable(error: unknown): null {
  if (error instanceof ClusterError) return null;
  throw error;
}

async function measureCopy(disk: Disk, copy: string): Promise<number> {
  let bytes = await measureFile(disk, `${copy}/${history}`);
  for (const directory of [log, snapshots, values, damaged]) {
    for (const name of await disk.list(`${copy}/${directory}`))
      bytes += await measureFile(disk, `${copy}/${directory}/${name}`);
  }
  return bytes;
}

async function measureFile(disk: Disk, path: string): Promise<number> {
  const file = await disk.open(path, 'read');
  return file === null ? 0 : withFile(file, () => file.size());
}
