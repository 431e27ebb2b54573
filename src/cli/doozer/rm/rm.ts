import { directoryPrefix, rejectClusterPath } from '../../../operations/files/listing.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../kit/output/errors.ts';
import { checkDeletion } from '../files/check-programs.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { describeMissingPath, warnIfEtcdKey } from '../files/missing-path.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { statIfAllowed } from '../write/write.ts';
import { deleteFiles, deleteWithoutListing, listWithProgress } from './delete-tree.ts';

type RmOptions = {
  readonly recursive?: boolean;
  readonly force?: boolean;
  readonly ifRevision?: number;
};

export const rm: Action<RmOptions> = async (context, given) => {
  const paths = given.map(parsePathArgument);
  const { ifRevision, recursive: isRecursive } = context.options;
  if (ifRevision !== undefined && (isRecursive || paths.length > 1)) {
    throw new CliError('doozer: --if-revision takes one file, and no --recursive', status.usage);
  }
  if (isRecursive) for (const path of paths) rejectClusterPath(path);
  const ignoresMissing = context.options.force || context.lifts('many-files');
  // Scripts pass -f out of habit, so it does not show that a trailing slash is intended.
  const options = context.options.force ? { prompt: null } : {};
  const guards = isRecursive ? given.map((text) => new DeletionGuard(context, text, options)) : [];
  await checkDeletion(context, paths, isRecursive ? paths.map(directoryPrefix) : []);
  let worst: number = status.done;
  let hasDeleted = false;
  for (const [index, path] of paths.entries()) {
    const guard = guards[index];
    const removal = guard
      ? removeTree(context, path, guard)
      : removeFile(context, path, ifRevision ?? null);
    const result: number | null = await (hasDeleted
      ? removal.catch(rethrowWithUnknownEffect)
      : removal);
    hasDeleted ||= result !== null;
    if (result === null && ignoresMissing) await warnIfEtcdKey(context, path);
    if (result === null && !ignoresMissing)
      context.printNotice(await describeMissingPath(context, path));
    worst = Math.max(worst, result ?? (ignoresMissing ? status.done : status.not));
  }
  return worst;
};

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
  const listed = await listWithProgress(context, path);
  return listed.length === 0 ? null : deleteFiles(context, listed, guard, { path });
}
