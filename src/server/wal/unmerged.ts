// The copies in `aside/` that may have acknowledged writes which the cluster lacks.
import { ClusterError, noBytes, noIndex, noTerm } from '../../base/index.ts';
import type { Disk, Logger } from '../../io/interfaces/index.ts';
import { copyBytes, createFile, openExisting, withFile, writeAtomically } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import type { Identity } from './identity.ts';
import { listAsideCopies } from './leftovers.ts';
import { logDataNames } from './rejoin.ts';
import { createFirstSegment } from './segments.ts';
import { retryWithSpace, spareFilePaths } from './startup-space.ts';

const { aside, hardState, identity: identityName, log, snapshots, unmerged } = dataDirNames;

/** Marks the node's own data. The mark then moves aside with it. */
export const markUnmerged = (disk: Disk): Promise<void> =>
  retryWithSpace(disk, () => writeAtomically(disk, unmerged, noBytes));

/** Returns the paths of the marked copies, the latest first. */
export async function listUnmergedCopies(disk: Disk): Promise<string[]> {
  const paths: string[] = [];
  for (const path of await listAsideCopies(disk))
    if (await disk.exists(`${path}/${unmerged}`)) paths.push(path);
  return paths;
}

/** The copy gets its number last, so this directory shows that the move is incomplete. */
const unfinishedCopyPath = `${aside}/next`;

/** Durably decides to set the log aside. `finishSettingLogAside` must follow before any other use. */
export const beginSettingLogAside = (disk: Disk): Promise<void> =>
  retryWithSpace(disk, () => disk.makeDirectory(unfinishedCopyPath));

/** @throws ERR_BAD_ARGUMENT if the log is partly moved, so that it would look damaged. */
export async function rejectUnfinishedMove(disk: Disk): Promise<void> {
  if (!(await disk.exists(unfinishedCopyPath))) return;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot use "${disk.name}": its node was interrupted while it set its data aside; start the node to finish that`,
  );
}

/**
 * Moves the log and the state to a marked copy, and leaves the node its id, its vote and an empty log.
 * Does nothing unless `beginSettingLogAside` was called. After a crash, another call completes the move.
 */
export async function finishSettingLogAside(
  deps: { readonly disk: Disk; readonly logger: Logger },
  identity: Identity,
  segmentBytes: number,
): Promise<void> {
  const { disk } = deps;
  const target = unfinishedCopyPath;
  if (!(await disk.exists(target))) return;
  // The mark shows that the old files have moved, so that the names now belong to the new log.
  if (!(await disk.exists(`${target}/${unmerged}`))) {
    for (const path of spareFilePaths) await disk.remove(path);
    for (const name of [identityName, hardState]) await copyFile(disk, name, `${target}/${name}`);
    for (const name of [...logDataNames, dataDirNames.conflict])
      if (await disk.exists(name)) await disk.rename(name, `${target}/${name}`);
    await disk.syncDirectory(target);
    await disk.syncDirectory('');
    await writeAtomically(disk, `${target}/${unmerged}`, noBytes);
  }
  for (const name of [log, snapshots]) {
    await disk.remove(name);
    await disk.makeDirectory(name);
  }
  await createFirstSegment(deps, identity, { index: noIndex, term: noTerm }, segmentBytes);
  const [latest = `${aside}/0`] = await listAsideCopies(disk);
  await disk.rename(target, `${aside}/${Number(latest.slice(aside.length + 1)) + 1}`);
  await disk.syncDirectory(aside);
}

async function copyFile(disk: Disk, from: string, to: string): Promise<void> {
  await disk.remove(to);
  await withFile(await openExisting(disk, from, 'read'), async (source) =>
    withFile(await createFile(disk, to), (copy) => copyBytes(source, copy)),
  );
}
