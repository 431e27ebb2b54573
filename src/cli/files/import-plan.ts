// Compares the input of `doozer import` with the cluster.
import type { Client } from '../../client/index.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { directoryPrefix, findObstacles, obstacleError, walkPrefixResuming } from './listing.ts';

export type ImportChange = {
  readonly path: string;
  /** `null` for a deletion. */
  readonly body: Uint8Array | null;
  /** The revision of the existing file, or 0. */
  readonly existingRevision: number;
  /** The existing body, which is retained only for a dry run. */
  readonly previousBody: Uint8Array | null;
};

export const describeChange = ({
  body,
  existingRevision,
}: ImportChange): 'added' | 'changed' | 'deleted' =>
  body === null ? 'deleted' : existingRevision === 0 ? 'added' : 'changed';

/** Returns true if `path` is in a numbered item of one of the lists. */
function isInList(path: string, lists: ReadonlySet<string>): boolean {
  if (lists.size === 0) return false;
  for (const { index } of path.matchAll(/\/(?:0|[1-9][0-9]*)(?=\/|$)/g))
    if (lists.has(path.slice(0, index))) return true;
  return false;
}

/** Returns the changes in the order in which to apply them. A list replaces the previous list. */
export async function planImport(
  client: Client,
  directory: string,
  { files, listPaths }: DocumentContents,
  { isDryRun, prunes }: { readonly isDryRun: boolean; readonly prunes: boolean },
): Promise<ImportChange[]> {
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const writes = new Map<string, ImportChange>();
  for (const [path, body] of files)
    writes.set(path, { path, body, existingRevision: 0, previousBody: null });
  const others = new Set<string>();
  const deletions = new Map<string, ImportChange>();
  for await (const { body: stored, lease, path, revision: existingRevision } of walkPrefixResuming(
    client,
    directoryPrefix(directory),
  )) {
    const body = files.get(path) ?? null;
    const change = { path, body, existingRevision, previousBody: isDryRun ? stored : null };
    if (body === null) {
      others.add(path);
      if (lease === 0 && (prunes || isInList(path, listPaths))) deletions.set(path, change);
    } else if (lease === 0 && Buffer.compare(body, stored) === 0) writes.delete(path);
    else writes.set(path, change);
  }
  const obstacles = findObstacles(others, new Set(writes.keys()));
  for (const path of obstacles) {
    if (!deletions.has(path))
      throw obstacleError(
        path,
        prunes ? 'it has a lease, so delete it first' : 'delete it, or add --prune',
      );
  }
  // Other deletions come last, so that an import that stops halfway has removed as little as possible.
  const deleted = (isFirst: boolean) =>
    [...deletions.values()].filter(({ path }) => obstacles.has(path) === isFirst);
  return [...deleted(true), ...writes.values(), ...deleted(false)];
}
