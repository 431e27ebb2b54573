// Compares the input of `doozer import` with the cluster.
import { ClusterError } from '../../base/index.ts';
import type { ChangeSize, Client } from '../../client/index.ts';
import { findBlockingFiles } from '../../core/paths/index.ts';
import { overheadBytes } from '../../core/tree/index.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { readListHistory } from './list-history.ts';
import { directoryPrefix, obstacleError, walkPrefixResuming } from './listing.ts';
import { checkMemory, setChecked } from './memory-check.ts';
import type { FileChangeStep } from './steps.ts';
import { canMarkAsListImport, type ListHistory, StoredLists, splitPath } from './stored-lists.ts';

export type ImportChange = {
  readonly path: string;
  /** `null` for a deletion. */
  readonly body: Uint8Array | null;
  /** The revision of the existing file, or 0. */
  readonly existingRevision: number;
  /** The existing body, which is retained only for a dry run. */
  readonly previousBody: Uint8Array | null;
  readonly previousBytes: number;
};

export const describeChange = ({
  body,
  existingRevision,
}: ImportChange): 'added' | 'changed' | 'deleted' =>
  body === null ? 'deleted' : existingRevision === 0 ? 'added' : 'changed';

export const toStep = ({ body, path, existingRevision }: ImportChange): FileChangeStep =>
  body === null
    ? { remove: { path, revision: existingRevision } }
    : { write: { path, body, revision: existingRevision } };

/** Counts as `admin.usage` does, with both the old and the new value. */
export const measureChanges = (changes: readonly ImportChange[]): ChangeSize => ({
  files: changes.length,
  bytes: changes.reduce(
    (sum, { body, path, previousBytes }) =>
      sum + overheadBytes.file + path.length + previousBytes + (body?.length ?? 0),
    0,
  ),
});

type ImportPlan = {
  /** In the order in which to apply them. */
  readonly changes: readonly ImportChange[];
  /** The directories that keep numbered files which the input's list does not have. */
  readonly mergedLists: readonly string[];
  /** The directories that lose such files. */
  readonly replacedLists: readonly string[];
  /** A later import may treat the numbers that this one adds as list items. */
  readonly isListImport: boolean;
};

/** The heap that applying a planned change takes, as measured on Node 20. */
const bytesPerChange = 130;

/** A list replaces the previous list, and is merged into any other directory. */
export async function planImport(
  client: Client,
  directory: string,
  input: DocumentContents,
  { isDryRun, prunes }: { readonly isDryRun: boolean; readonly prunes: boolean },
): Promise<ImportPlan> {
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const { files } = input;
  const writes = new Map<string, ImportChange>();
  for (const [path, body] of files) {
    const change = { path, body, existingRevision: 0, previousBody: null, previousBytes: 0 };
    setChecked(writes, path, change);
  }
  const others = new Set<string>();
  const deletions = new Map<string, ImportChange>();
  const lists = new StoredLists(input);
  const surplusByList = new Map<string, ImportChange[]>();
  for await (const file of walkPrefixResuming(client, directoryPrefix(directory))) {
    checkMemory();
    const { body: stored, lease, path, revision: existingRevision } = file;
    const body = files.get(path) ?? null;
    const change = {
      path,
      body,
      existingRevision,
      previousBody: isDryRun ? stored : null,
      previousBytes: stored.length,
    };
    const list = lease === 0 && !prunes ? lists.add(path, file) : null;
    if (body === null) {
      others.add(path);
      if (lease === 0 && prunes) deletions.set(path, change);
      if (list === null) continue;
      const surplus = surplusByList.get(list) ?? [];
      surplus.push(change);
      surplusByList.set(list, surplus);
    } else if (lease === 0 && Buffer.compare(body, stored) === 0) writes.delete(path);
    else writes.set(path, change);
  }
  const mergedLists: string[] = [];
  const replacedLists: string[] = [];
  let history: Promise<ListHistory> | undefined;
  const readHistory = (): Promise<ListHistory> => {
    history ??= readListHistory(client, directory, lists);
    return history;
  };
  for (const [list, surplus] of surplusByList) {
    const earlier = await lists.selectEarlierItems(list, surplus, readHistory);
    if (earlier.length < surplus.length) mergedLists.push(list);
    if (earlier.length > 0) replacedLists.push(list);
    for (const change of earlier) deletions.set(change.path, change);
  }
  checkMemory((writes.size + deletions.size) * bytesPerChange);
  const obstacles = findBlockingFiles(others, new Set(writes.keys()));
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
  const addedPaths = [...files.keys()].filter((path) => writes.get(path)?.existingRevision === 0);
  let namesByDirectory: Map<string, Set<string>> | undefined;
  const countNames = async (parent: string): Promise<number> => {
    if (!`${parent}/`.startsWith(directoryPrefix(directory)))
      return (await countStoredNames(client, parent || '/')) + 1;
    namesByDirectory ??= groupNames([...files.keys(), ...others]);
    return namesByDirectory.get(parent)?.size ?? 0;
  };
  return {
    changes: [...deleted(true), ...writes.values(), ...deleted(false)],
    mergedLists,
    replacedLists,
    isListImport: await canMarkAsListImport(input, addedPaths, countNames),
  };
}

function groupNames(paths: readonly string[]): Map<string, Set<string>> {
  const names = new Map<string, Set<string>>();
  for (const path of paths) {
    checkMemory();
    for (const [directory, name] of splitPath(path))
      names.set(directory, (names.get(directory) ?? new Set<string>()).add(name));
  }
  return names;
}

/** Returns infinity if the client may not read the directory. */
async function countStoredNames(client: Client, directory: string): Promise<number> {
  try {
    const stat = await client.stat(directory);
    return stat?.kind === 'directory' ? stat.count : 0;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED')
      return Number.POSITIVE_INFINITY;
    throw error;
  }
}
