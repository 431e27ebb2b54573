// Bounds `aside/` and `damaged/`. Only redundant files are deleted, so anything that may be the only
// copy of some data stays until an operator removes it.
import {
  ClusterError,
  isDiskFull,
  type Lineage,
  type LogIndex,
  limits,
  type NodeId,
  sameLineage,
} from '../../base/index.ts';
import type { Disk, LeftoverFacts, Logger } from '../../io/interfaces/index.ts';
import { withFile } from './files.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
import { encodeU64, readU64, toDataView } from './format/fields.ts';
import { dataDirNames, headerBytes, isDivergedStateName } from './format/layout.ts';
import { decodeHeader } from './format/segment-header.ts';
import { readIdentity } from './identity.ts';

const { aside, damaged, history, log, snapshots, values } = dataDirNames;

/** A file in a copy. The cluster's log continues the copy's committed entries. */
const continuedName = 'continued';
/** Version 1: the copy's last index. Earlier releases left the file empty. */
const markFormat = { magic: 'dzr-cont', version: 1 };
/** Replaces `continued` once the node has received the data again, which shows that it was readable. */
const redundantName = 'redundant';
/** A copy is renamed before it is deleted, so that a crash cannot leave an unmarked part of it. */
const deletedPath = `${aside}/deleted`;

/** Describes a node's data, of which the cluster has every entry that may have been committed. */
export type ContinuedData = {
  readonly nodeId: NodeId;
  readonly lastIndex: LogIndex;
  /** True if the node had lost neither entries nor values, and its state had not diverged. */
  readonly isIntact: boolean;
};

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

/**
 * Marks the latest copy, if it contains `data`, and prunes the earlier ones that it makes redundant.
 * That cannot wait until the node has caught up, for which it may need their space. Idempotent.
 */
export async function recordContinuedCopy(
  disk: Disk,
  logger: Logger,
  data: ContinuedData,
): Promise<void> {
  const [latest, ...earlier] = await listAsideCopies(disk);
  if (latest === undefined) return;
  const identity = await readIdentity(openForReading(disk, latest)).catch(ignoreUnreadable);
  if (identity?.nodeId !== data.nodeId) return;
  const { lineage } = identity;
  try {
    if (data.isIntact && lineage !== null) {
      for (const copy of earlier) {
        const lastIndex = await readLastIndex(disk, copy);
        if (lastIndex === null || lastIndex > data.lastIndex) continue;
        if (await hasOnlyDataOf(disk, copy, lineage)) await markRedundant(disk, copy);
      }
      await pruneLeftovers(disk, logger, { lineage, isCaughtUp: false, isShort: false });
    }
  } catch (error) {
    // The node does not depend on these files, and an operator may be moving them.
    if (!(error instanceof ClusterError)) throw error;
    logger.error({ error: error.message }, 'cannot delete redundant copies of earlier data');
  }
  await markContinued(disk, latest, data.lastIndex);
}

async function markContinued(disk: Disk, copy: string, lastIndex: LogIndex): Promise<void> {
  try {
    await writeWrapped(disk, `${copy}/${continuedName}`, markFormat, encodeU64(lastIndex));
  } catch (error) {
    // A copy without the mark is only retained for longer.
    if (!isDiskFull(error)) throw error;
  }
}

/** Returns `null` unless the copy is marked as continued, and the mark has a readable index. */
async function readLastIndex(disk: Disk, copy: string): Promise<number | null> {
  const body = await readWrapped(disk, `${copy}/${continuedName}`, markFormat);
  return typeof body !== 'string' && body?.length === 8 ? readU64(toDataView(body), 0) : null;
}

async function markRedundant(disk: Disk, copy: string): Promise<void> {
  await disk.rename(`${copy}/${continuedName}`, `${copy}/${redundantName}`);
  await disk.syncDirectory(copy);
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
    if (isNew) await markRedundant(disk, path);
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
