// Prints the command that undoes a change to many files.
import { ClusterError, formatShellCommand, must } from '../../../base/index.ts';
import { reachesBackTo } from '../../../operations/history/retained-history.ts';
import { maskSecrets } from '../../kit/process/process-name.ts';
import type { CommandContext } from '../subcommand.ts';

/** What a command is about to do. */
export type IntendedChange = {
  /** A path or glob whose files are all deleted. */
  readonly deletedGlob?: string;
  readonly deletedPaths?: readonly string[];
  readonly overwrittenPaths?: readonly string[];
  readonly addedPaths?: readonly string[];
  /** A move to a target that did not exist. */
  readonly moved?: {
    readonly source: string;
    readonly target: string;
    /** An undo would not return a queue's jobs, files with a lease, or those with a TTL that programs write meanwhile. */
    readonly needsMoveBack: boolean;
  };
};

/** A command names at most this many paths. Beyond that, it names a common directory. */
const separatePathsMax = 16;

/**
 * Runs `work` after printing the command that undoes it, so that the command is known even if this
 * process is killed. `work` gets a function that prints it again. Prints nothing if no data is lost.
 */
export async function withUndo<T>(
  context: CommandContext,
  change: IntendedChange,
  work: (repeatUndo: () => void) => Promise<T>,
): Promise<T> {
  const { deletedPaths = [], deletedGlob, moved, overwrittenPaths = [] } = change;
  if (deletedPaths.length + overwrittenPaths.length === 0 && !deletedGlob && !moved)
    return work(() => undefined);
  const client = await context.connect();
  const revision = await client.revision();
  const id = must(client.admin.getChangeId(), 'a connected command has a change id');
  const words = moved?.needsMoveBack
    ? listWordsOfMove(moved)
    : ['undo', ...addScopes(context, change), '--change', id];
  const command = formatDoozerCommand(context, ...words);
  const printUndo = (): void => context.printNotice(`doozer: to undo this, run: ${command}`);
  printUndo();
  const result = await work(printUndo);
  if (moved?.needsMoveBack) return result;
  // The change has succeeded, so a failure of this check must not fail the command.
  const isRetained = await reachesBackTo(client, revision).catch((error: unknown) => {
    if (error instanceof ClusterError) return true;
    throw error;
  });
  if (!isRetained) {
    const otherwise = moved
      ? `; without one, run: ${formatDoozerCommand(context, ...listWordsOfMove(moved))}`
      : '';
    context.printNotice(
      `doozer: warning: the history no longer reaches back to revision ${revision}, so the undo may need a backup${otherwise}`,
    );
  }
  return result;
}

/** Formats a `doozer` command for the cluster that this one uses. */
export function formatDoozerCommand({ options }: CommandContext, ...words: string[]): string {
  const cluster = Object.entries({ '-a': options.address, '-b': options.boot }).flatMap(
    ([name, value]) => (value === undefined ? [] : [name, maskSecrets(value)]),
  );
  return formatShellCommand(['doozer', ...cluster, ...words]);
}

const listWordsOfMove = ({ source, target }: NonNullable<IntendedChange['moved']>): string[] => [
  'mv',
  '-T',
  target,
  source,
];

/** `rm -r` prints a hint for each argument, and the last one must undo the whole command. */
const scopesByCommand = new WeakMap<CommandContext, string[]>();

function addScopes(context: CommandContext, change: IntendedChange): string[] {
  const all = [...(scopesByCommand.get(context) ?? []), ...listScopes(change)];
  const scopes = all.length > separatePathsMax ? findScopes(all) : all;
  scopesByCommand.set(context, scopes);
  return scopes;
}

function listScopes(change: IntendedChange): string[] {
  const { addedPaths = [], deletedGlob, deletedPaths = [], moved, overwrittenPaths = [] } = change;
  if (moved) return [moved.source, moved.target];
  const scopes = findScopes([...deletedPaths, ...overwrittenPaths, ...addedPaths]);
  return deletedGlob ? [...scopes, deletedGlob.replace(/\/\*\*$/, '') || '/'] : scopes;
}

const isAtOrBelow = (path: string, directory: string): boolean =>
  directory === '/' || path === directory || path.startsWith(`${directory}/`);

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

/** Returns the smallest directory, or the only path, for each top-level name among the paths. */
export function findScopes(paths: readonly string[]): string[] {
  const scopes = new Map<string, string>();
  for (const path of paths) {
    const top = path.split('/', 2)[1] ?? '';
    let scope = scopes.get(top) ?? path;
    while (!isAtOrBelow(path, scope)) scope = parentOf(scope);
    scopes.set(top, scope);
    if (scopes.size > separatePathsMax) return ['/'];
  }
  return [...scopes.values()];
}
