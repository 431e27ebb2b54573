// Prints the command that undoes a change to many files. It reads the old values from the history.
import { ClusterError, formatShellCommand } from '../../base/index.ts';
import { lastGiven } from '../arguments/flags.ts';
import { maskSecrets } from '../process/process-name.ts';
import { findOldestRevision } from '../retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { directoryPrefix } from './listing.ts';

/** What a command is about to do. */
export type BulkChange = {
  /** A path or glob whose files are all deleted. */
  readonly deletedGlob?: string;
  readonly deletedPaths?: readonly string[];
  readonly overwrittenPaths?: readonly string[];
  readonly addedPaths?: readonly string[];
  /** A move to a target that did not exist. */
  readonly moved?: { readonly source: string; readonly target: string };
};

/** With more top-level directories than this, one command covers the whole tree. */
const separateDirectoriesMax = 16;

/**
 * Runs `work` after printing the command that undoes it, so that the command is known even if this
 * process is killed. `work` gets a function that prints it again. Prints nothing if no data is lost.
 */
export async function withUndo<T>(
  context: CommandContext,
  change: BulkChange,
  work: (repeatUndo: () => void) => Promise<T>,
): Promise<T> {
  const { deletedPaths = [], deletedGlob, moved, overwrittenPaths = [] } = change;
  if (deletedPaths.length + overwrittenPaths.length === 0 && !deletedGlob && !moved)
    return work(() => undefined);
  const client = await context.connect();
  const revision = await client.revision();
  const advice = formatUndo(context, change, revision);
  const printUndo = (): void => context.printNotice(`doozer: ${advice}`);
  printUndo();
  const result = await work(printUndo);
  if (moved) return result;
  // The change has succeeded, so a failure of this check must not fail the command.
  const oldest = await findOldestRevision(client).catch((error: unknown) => {
    if (error instanceof ClusterError) return 1;
    throw error;
  });
  if (oldest > revision + 1) {
    context.printNotice(
      `doozer: warning: the history no longer reaches back to revision ${revision}, so only a backup can undo this; see "doozer backup --help"`,
    );
  }
  return result;
}

function formatUndo(
  { flags }: CommandContext,
  { addedPaths = [], deletedPaths = [], deletedGlob, moved, overwrittenPaths = [] }: BulkChange,
  revision: number,
): string {
  const cluster = ['a', 'b'].flatMap((name) => {
    const value = lastGiven(flags, name);
    return value === null ? [] : [`-${name}`, maskSecrets(value)];
  });
  const doozer = (...words: string[]): string =>
    formatShellCommand(['doozer', ...cluster, ...words]);
  if (moved) return `to undo this, run: ${doozer('mv', '-T', moved.target, moved.source)}`;
  const at = ['--at', String(revision)];
  // Restoring only the missing files leaves the later changes of other clients alone.
  const restoreMissing = (glob: string): string =>
    `${doozer('history', '--json', ...at, glob)} | ${doozer('backup', 'put')}`;
  const commands = deletedGlob ? [restoreMissing(deletedGlob)] : [];
  const changed = [...deletedPaths, ...overwrittenPaths, ...addedPaths];
  let keepsAdded = false;
  for (const scope of findScopes(changed)) {
    const has = (paths: readonly string[]): boolean =>
      paths.some((path) => isAtOrBelow(path, scope));
    const isFile = changed.includes(scope);
    const hasLost = has(deletedPaths) || has(overwrittenPaths);
    const prunes = has(addedPaths) && hasLost && scope !== '/';
    keepsAdded ||= has(addedPaths) && !prunes;
    if (!hasLost) continue;
    if (!has(overwrittenPaths) && !prunes) {
      commands.push(restoreMissing(isFile ? scope : `${directoryPrefix(scope)}**`));
      continue;
    }
    const format = isFile ? ['--format', 'consul'] : [];
    const target = isFile ? ['/'] : [scope, ...(prunes ? ['--prune'] : [])];
    commands.push(`${doozer('export', scope, ...format, ...at)} | ${doozer('import', ...target)}`);
  }
  const effect = keepsAdded ? 'restore the previous files and keep the new ones' : 'undo this';
  return `to ${effect}, run: ${commands.join(' && ')}`;
}

const isAtOrBelow = (path: string, directory: string): boolean =>
  directory === '/' || path === directory || path.startsWith(`${directory}/`);

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

/** Returns the smallest directory, or the only path, for each top-level name among the paths. */
function findScopes(paths: readonly string[]): string[] {
  const scopes = new Map<string, string>();
  for (const path of paths) {
    const top = path.split('/', 2)[1] ?? '';
    let scope = scopes.get(top) ?? path;
    while (!isAtOrBelow(path, scope)) scope = parentOf(scope);
    scopes.set(top, scope);
    if (scopes.size > separateDirectoriesMax) return ['/'];
  }
  // A path with others below it changes between file and directory, so it needs its parent.
  const widened = [...scopes.values()].map((scope) =>
    paths.includes(scope) && paths.some((path) => path.startsWith(`${scope}/`))
      ? parentOf(scope)
      : scope,
  );
  return widened.includes('/') ? ['/'] : widened;
}
