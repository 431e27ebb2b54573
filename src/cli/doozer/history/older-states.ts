// Finds the files of a state that precedes the complete history of the connected node, for `doozer history --at`.
import { ClusterError, must } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { compileGlob } from '../../../core/paths/index.ts';
import { describeGaps, isInUnnamedQueue } from '../../../core/undo/index.ts';
import { isClusterPath } from '../../../operations/files/listing.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import { describeBusyGaps } from '../../../operations/undo/busy-files.ts';
import type { PastPoint } from '../../kit/times/restore-point.ts';
import { type BackupContext, findBackup, readTargetState } from '../undo/from-backup.ts';

/** A past version of a file. `lease` is 0 if the file had none or the lease is unknown. */
export type PastFile = { readonly body: Uint8Array; readonly lease: number };

/** The files are sorted by path. */
export type PastState = {
  readonly revision: number;
  readonly files: readonly (readonly [path: string, file: PastFile])[];
};

export const sortFiles = (files: ReadonlyMap<string, PastFile | null>): PastState['files'] =>
  [...files]
    .flatMap(([at, file]) => (file === null ? [] : [[at, file] as const]))
    .sort(([a], [b]) => (a < b ? -1 : 1));

/** Returns the state from the backup, or the reason why there is none. */
export async function readStateFromBackup(
  context: BackupContext,
  glob: string,
  point: PastPoint,
): Promise<PastState | string> {
  const found = await findBackup(context);
  if (typeof found === 'string') return found;
  const { lineage, url } = found;
  context.printNotice(
    `doozer: the history does not reach back that far; reading the backup at ${url}`,
  );
  const { walkRestoredFiles } = await import('../../../server/backup/index.ts');
  const restored = await readTargetState(context, url, lineage, point);
  try {
    const files = new Map<string, PastFile>();
    for await (const batch of walkRestoredFiles(
      restored,
      must(compileGlob(glob), 'the node has accepted the glob'),
    ))
      for (const { body, lease, path } of batch) files.set(path, { body, lease });
    return { revision: restored.state.revision, files: sortFiles(files) };
  } finally {
    await restored.values.close();
  }
}

/**
 * Returns the state from the history with gaps, without the files that have a lease or are the cluster's or a queue's own.
 *
 * @throws ERR_COMPACTED if a gap hides the value of another file.
 */
export async function readStateAcrossGaps(
  { printNotice }: BackupContext,
  client: Client,
  glob: string,
  point: PastPoint,
): Promise<PastState> {
  const current = [];
  for await (const file of client.walk(glob)) current.push(file);
  const history = await readHistory(client, glob, point, true, { allowsGaps: true });
  const { after } = history;
  const files = new Map<string, PastFile | null>();
  const given = glob.replace(/[*?].*/, '');
  const add = (
    path: string,
    version: { body: Uint8Array | null; isLeased: boolean; revision?: number | undefined } | null,
  ): void => {
    if (files.has(path)) return;
    if (!version?.body || version.isLeased || isClusterPath(path) || isInUnnamedQueue(path, given))
      return void files.set(path, null);
    if ((version.revision ?? 0) > after)
      throw new ClusterError(
        'ERR_COMPACTED',
        `the value of ${path} at that point has been compacted`,
      );
    files.set(path, { body: version.body, lease: 0 });
  };
  // The first later change has the value that it replaced.
  for await (const { path, previous } of history.changes) add(path, previous);
  for (const { body, lease, path, revision } of current)
    add(path, { body, isLeased: lease !== 0, revision });
  const gaps = [...history.busyGaps.values()];
  if (gaps.length > 0)
    throw new ClusterError(
      'ERR_COMPACTED',
      `that state has been compacted: ${describeBusyGaps(gaps)}`,
    );
  const gapsEnd = history.getCompleteAfter();
  if (gapsEnd > after) printNotice(`doozer: warning: ${describeGaps(gapsEnd)}`);
  return { revision: after, files: sortFiles(files) };
}
