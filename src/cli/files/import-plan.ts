import type { Client } from '../../client/index.ts';
import { ancestorPaths, findBlockingFiles, type Path } from '../../core/paths/index.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { formatNames } from '../output/name-list.ts';
import { directoryPrefix, obstacleError, walkPrefixResuming } from './listing.ts';
import { checkMemory, setChecked } from './memory-check.ts';
import type { FileChangeStep } from './steps.ts';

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

export const toStep = ({ body, path, existingRevision }: ImportChange): FileChangeStep =>
  body === null
    ? { remove: { path, revision: existingRevision } }
    : { write: { path, body, revision: existingRevision } };

type ImportPlan = {
  /** In the order in which to apply them. */
  readonly changes: readonly ImportChange[];
  /** The files in lists that the input lacks, and that may not be items. The plan is incomplete if there are any. */
  readonly foreignItems: readonly string[];
};

type ImportOptions = {
  readonly isDryRun: boolean;
  /**
   * Which files that the input lacks are deleted: all, none, the `surplus` ones below the input's lists, or
   * those of them that are clearly `items`.
   */
  readonly deletes: 'all' | 'none' | 'surplus' | 'items';
};

export const describeForeignItems = (paths: readonly string[]): string =>
  `a list in the input omits ${formatNames(paths)}, which may be other data than its former items`;

/** The heap that applying a planned change takes, as measured on Node 26. */
const bytesPerChange = 130;

export async function planImport(
  client: Client,
  directory: string,
  input: DocumentContents,
  { deletes, isDryRun }: ImportOptions,
): Promise<ImportPlan> {
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const { files, lengthByListPath } = input;
  const writes = new Map<string, ImportChange>();
  for (const [path, body] of files) {
    const change = { path, body, existingRevision: 0, previousBody: null };
    setChecked(writes, path, change);
  }
  const others = new Set<string>();
  const deletions = new Map<string, ImportChange>();
  const storedNamesByList = new Map<string, Set<string>>();
  for await (const file of walkPrefixResuming(client, directoryPrefix(directory))) {
    checkMemory();
    const { body: stored, lease, path, revision: existingRevision } = file;
    const places =
      deletes === 'items' || deletes === 'surplus' ? locateInLists(path, lengthByListPath) : [];
    for (const { list, name } of places)
      storedNamesByList.set(list, (storedNamesByList.get(list) ?? new Set<string>()).add(name));
    const body = files.get(path) ?? null;
    const change = {
      path,
      body,
      existingRevision,
      previousBody: isDryRun ? stored : null,
    };
    if (body === null) {
      others.add(path);
      if (lease === 0 && (deletes === 'all' || places.length > 0)) deletions.set(path, change);
    } else if (lease === 0 && Buffer.compare(body, stored) === 0) writes.delete(path);
    else writes.set(path, change);
  }
  checkMemory((writes.size + deletions.size) * bytesPerChange);
  const obstacles = findBlockingFiles(others, new Set(writes.keys()));
  for (const path of obstacles) {
    if (!deletions.has(path))
      throw obstacleError(
        path,
        deletes === 'all' ? 'it has a lease, so delete it first' : 'delete it, or add --prune',
      );
  }
  // Other deletions come last, so that an import that stops halfway has removed as little as possible.
  const deleted = (isFirst: boolean) =>
    [...deletions.values()].filter(({ path }) => obstacles.has(path) === isFirst);
  return {
    changes: [...deleted(true), ...writes.values(), ...deleted(false)],
    foreignItems:
      deletes === 'items'
        ? listForeignItems(deletions.keys(), lengthByListPath, storedNamesByList)
        : [],
  };
}

/** Returns the list and the name in it, for each of the input's lists that contains `path`. */
const locateInLists = (path: string, lengthByListPath: ReadonlyMap<string, number>) =>
  ancestorPaths(path as Path)
    .filter((list) => lengthByListPath.has(list))
    .map((list) => ({ list, name: path.slice(list.length + 1).split('/', 1)[0] ?? '' }));

/**
 * Returns the `paths` that are not in a surplus item of a stored list, whose names are 0 to n. Other numbers
 * may be ids, and an empty list may be a placeholder for what a program writes.
 */
function listForeignItems(
  paths: Iterable<string>,
  lengthByListPath: ReadonlyMap<string, number>,
  storedNamesByList: ReadonlyMap<string, ReadonlySet<string>>,
): string[] {
  const storedLists = new Set<string>();
  for (const [list, names] of storedNamesByList)
    if (names.values().every((_, index) => names.has(String(index)))) storedLists.add(list);
  const isSurplus = ({ list, name }: { list: string; name: string }): boolean => {
    const length = lengthByListPath.get(list) ?? 0;
    return storedLists.has(list) && length > 0 && Number(name) >= length;
  };
  return [...paths].filter((path) => !locateInLists(path, lengthByListPath).some(isSurplus));
}
