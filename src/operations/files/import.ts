import { sameBytes } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { ancestorPaths, findBlockingFiles, type Path } from '../../core/paths/index.ts';
import type { FileChangeStep } from './change-step.ts';
import { directoryPrefix, obstacleError, walkPrefixResuming } from './listing.ts';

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
  readonly deletedPaths: readonly string[];
  /** The overwritten files that have a lease or a TTL. */
  readonly leasedPaths: readonly string[];
};

export type ImportInput = {
  /** The bodies by path. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly lengthByListPath: ReadonlyMap<string, number>;
};

/** Both throw if the heap would be nearly full. */
type MemoryGuard = {
  readonly checkMemory: (bytes?: number) => void;
  readonly setChecked: <Key, Value>(map: Map<Key, Value>, key: Key, value: Value) => void;
};

type ImportOptions = {
  readonly memory?: MemoryGuard;
  readonly isDryRun: boolean;
  /** Which files that the input lacks are deleted: all, none, or the `surplus` ones inside the input's lists. */
  readonly deletes: 'all' | 'none' | 'surplus';
};

/** The heap that applying a planned change takes, as measured on Node 26. */
const bytesPerChange = 130;

export async function planImport(
  client: Client,
  directory: string,
  input: ImportInput,
  { deletes, isDryRun, memory }: ImportOptions,
): Promise<ImportPlan> {
  if ((await client.stat(directory))?.kind === 'file')
    throw obstacleError(directory, 'delete it or import elsewhere');
  const { files, lengthByListPath } = input;
  const writes = new Map<string, ImportChange>();
  for (const [path, body] of files) {
    const change = { path, body, existingRevision: 0, previousBody: null };
    if (memory === undefined) writes.set(path, change);
    else memory.setChecked(writes, path, change);
  }
  const others = new Set<string>();
  const leasedPaths: string[] = [];
  const deletions = new Map<string, ImportChange>();
  const isInList = (path: string): boolean =>
    ancestorPaths(path as Path).some((above) => lengthByListPath.has(above));
  for await (const file of walkPrefixResuming(client, directoryPrefix(directory))) {
    memory?.checkMemory();
    const { body: stored, lease, path, revision: existingRevision } = file;
    const body = files.get(path) ?? null;
    const change = {
      path,
      body,
      existingRevision,
      previousBody: isDryRun ? stored : null,
    };
    if (body === null) {
      others.add(path);
      if (lease === 0 && (deletes === 'all' || (deletes === 'surplus' && isInList(path))))
        deletions.set(path, change);
    } else if (lease === 0 && sameBytes(body, stored)) writes.delete(path);
    else {
      writes.set(path, change);
      if (lease !== 0) leasedPaths.push(path);
    }
  }
  memory?.checkMemory((writes.size + deletions.size) * bytesPerChange);
  const obstacles = findBlockingFiles(others, new Set(writes.keys()));
  for (const path of obstacles) {
    if (!deletions.has(path))
      throw obstacleError(
        path,
        deletes === 'all' ? 'it has a lease or TTL, so delete it first' : 'delete it first',
      );
  }
  // Other deletions come last, so that an import that stops halfway has removed as little as possible.
  const deleted = (isFirst: boolean) =>
    [...deletions.values()].filter(({ path }) => obstacles.has(path) === isFirst);
  return {
    changes: [...deleted(true), ...writes.values(), ...deleted(false)],
    deletedPaths: [...deletions.keys()],
    leasedPaths,
  };
}

/** Separates the deletions of items beyond the end of a list from those of other files inside it. */
export function groupListDeletions(
  { lengthByListPath }: ImportInput,
  deletedPaths: readonly string[],
): Map<'surplus-files' | 'item-fields', string[]> {
  const isBeyondList = (path: string): boolean =>
    ancestorPaths(path as Path).some((list) => {
      const [name = ''] = path.slice(directoryPrefix(list).length).split('/', 1);
      return (
        /^(0|[1-9]\d*)$/.test(name) && Number(name) >= (lengthByListPath.get(list) ?? Infinity)
      );
    });
  return Map.groupBy(deletedPaths, (path) =>
    isBeyondList(path) ? 'surplus-files' : 'item-fields',
  );
}
