import { limits } from '../../base/index.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import { parsePathArgument } from '../arguments/path-argument.ts';
import { messageFlag } from '../arguments/shared-flags.ts';
import { checkHelp, checkWithPrograms } from '../config/programs.ts';
import { deleteFiles, deleteWithoutListing } from '../files/delete-tree.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { listFiles, rejectClusterPath } from '../files/listing.ts';
import { describeMissingPath, warnIfEtcdKey } from '../files/missing-path.ts';
import { CliError, status } from '../output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../output/errors.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';
import { statIfAllowed } from './write.ts';

export const rm = defineCommand({
  name: 'rm',
  outlivesReader: () => true,
  argumentNames: ['path', '[more...]'],
  usage: '<path>...',
  flags: [
    {
      name: 'recursive',
      aliases: ['r', 'R'],
      valuePlaceholder: null,
      description: 'delete directories and everything below them',
    },
    {
      name: 'force',
      aliases: ['f'],
      valuePlaceholder: null,
      description:
        'ignore missing paths and the objections of programs, and never ask for confirmation',
    },
    {
      name: 'yes',
      aliases: ['y'],
      valuePlaceholder: null,
      description: 'like --force, and also confirm "/" or a trailing slash',
    },
    {
      name: 'if-revision',
      valuePlaceholder: 'rev',
      description: 'delete one file only if it was last written at this revision',
      parse: parseWholeFlag,
    },
    messageFlag,
  ],
  summary: 'delete files or directories',
  help: `Deletes each <path> in turn. Exit status 1 if one does not exist, unless --force is given.

A directory needs --recursive, which asks for confirmation on a terminal and prints the command that undoes the deletion.
An empty variable may produce "/" or a trailing slash, so these need that confirmation or --yes, even with --force. Up to
${limits.transactionOperationsMax} files of a directory are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1. --recursive never deletes files in /ctl.

${checkHelp} --recursive checks nothing.

With --json, prints {"path": PATH, "deleted": COUNT, "changed": [PATH...]} for each path.`,
  examples: ['doozer rm /config/colour', 'doozer rm -r /config/old'],
  run: async (context, given) => {
    const paths = given.map(parsePathArgument);
    const { 'if-revision': ifRevision, recursive: isRecursive } = context.flags;
    if (ifRevision !== null && (isRecursive || paths.length > 1)) {
      throw new CliError('doozer: --if-revision takes one file, and no --recursive', status.usage);
    }
    if (isRecursive) for (const path of paths) rejectClusterPath(path);
    const isForced = context.isForced || context.flags.yes;
    // Scripts pass -f out of habit, so it does not show that a trailing slash is intended.
    const options = isForced ? { prompt: null } : {};
    const guards = isRecursive
      ? given.map((text) => new DeletionGuard(context, text, options))
      : [];
    if (!isRecursive && !isForced) {
      const deletions = paths.map((path) => ({ path }));
      await checkWithPrograms(context, deletions, () => null);
    }
    let worst: number = status.done;
    let hasDeleted = false;
    for (const [index, path] of paths.entries()) {
      const guard = guards[index];
      const removal = guard
        ? removeTree(context, path, guard)
        : removeFile(context, path, ifRevision);
      const result: number | null = await (hasDeleted
        ? removal.catch(rethrowWithUnknownEffect)
        : removal);
      hasDeleted ||= result !== null;
      if (result === null && isForced) await warnIfEtcdKey(context, path);
      if (result === null && !isForced)
        context.printNotice(await describeMissingPath(context, path));
      worst = Math.max(worst, result ?? (isForced ? status.done : status.not));
    }
    return worst;
  },
});

/** Resolves with the exit status, or `null` if the path does not exist. */
async function removeFile(
  { connect, print }: CommandContext,
  path: string,
  ifRevision: number | null,
): Promise<number | null> {
  const client = await connect();
  const entry = await statIfAllowed(client, path);
  if (entry === null) return null;
  if (entry?.kind === 'directory') {
    throw new CliError(
      `Error: ${path} is a directory; to delete everything in it, run: doozer rm -r ${path}`,
    );
  }
  await client.delete(path, ifRevision === null ? {} : { ifRevision });
  await print('', { path, deleted: 1, changed: [] });
  return status.done;
}

async function removeTree(
  context: CommandContext,
  path: string,
  guard: DeletionGuard,
): Promise<number | null> {
  if (!guard.needsConfirmation) return deleteWithoutListing(context, path);
  const listed = await listFiles(context.terminal, await context.connect(), path);
  return listed.length === 0 ? null : deleteFiles(context, listed, guard, { path });
}
