// Compares the input of `doozer import` with the cluster.
import type { Client } from '../../client/index.ts';
import type { Contents } from '../formats/collector.ts';
import { directoryPrefix, findObstacles, obstacleError, walkPrefixResuming } from './listing.ts';

export type Change = {
  readonly path: string;
  /** `null` for a deletion. */
  readonly body: Uint8Array | null;
  /** The revision of the existing file, or 0. */
  readonly revision: number;
  /** The existing body, which is retained only for a dry run. */
  readonly previous: Uint8Array | null;
};

export const describeChange = ({ body, revision }: Change): 'added' | 'changed' | 'deleted' =>
  body === null ? 'deleted' : revision === 0 ? 'added' : 'changed';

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
  { files, lists }: Contents,
  { isDryRun, prunes }: { readonly isDryRun: boolean; readonly prunes: boolean },
): Promise<Change[]> {
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const writes = new Map<string, Change>();
  for (const [path, body] of files) writes.set(path, { path, body, revision: 0, previous: null });
  const others = new Set<string>();
  const deletions = new Map<string, Change>();
  for await (const { body: stored, lease, path, revision } of walkPrefixResuming(
    client,
    directoryPrefix(directory),
  )) {
    const body = files.get(path) ?? null;
    const change = { path, body, revision, previous: isDryRun ? stored : null };
    if (body === null) {
      others.add(path);
      if (lease === 0 && (prunes || isInList(path, lists))) deletions.set(path, change);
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
