// Commands that copy and move files within the tree: `cp` and `mv`.

import { limits } from '../../../base/index.ts';
import type { Client, FileContent } from '../../../client/index.ts';
import { findBlockingFiles } from '../../../core/paths/index.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../kit/output/errors.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { checkWithPrograms } from '../config/write-check.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import {
  directoryPrefix,
  formatFileCount,
  listFiles,
  obstacleError,
  rejectClusterPath,
  walkPrefix,
  walkPrefixResuming,
} from '../files/listing.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import { isPresenceFile } from '../files/presence.ts';
import { applySteps, type FileChangeStep } from '../files/steps.ts';
import { type IntendedChange, withUndo } from '../files/undo-advice.ts';
import { checkStaysTemporary } from '../import/temporary-files.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type Context = CommandContext<CopyOptions>;

type CopyOptions = {
  readonly recursive?: boolean;

  readonly ifAbsent?: boolean;
  readonly targetDirectory: boolean;
};

export const cp: Action<CopyOptions> = (context, [source = '', target = '']) =>
  transfer(context, 'cp', source, target);

export const mv: Action<CopyOptions> = (context, [source = '', target = '']) =>
  transfer(context, 'mv', source, target);

async function transfer(
  context: Context,
  verb: 'cp' | 'mv',
  from: string,
  to: string,
): Promise<number> {
  const { options, printNotice } = context;
  const isMove = verb === 'mv';
  const source = parsePathArgument(from);
  const given = parsePathArgument(to);
  if (isMove) rejectClusterPath(source);
  const guard = isMove && from.endsWith('/') ? new DeletionGuard(context, from) : null;
  if (!options.targetDirectory && /[^/]\/+$/.test(to)) {
    throw new CliError(
      `Error: "${to}" ends in an empty name, as when a variable is not set; nothing was changed. If you mean that directory, write ${given}`,
    );
  }
  const client = await context.connect();
  const top = await client.stat(source);
  if (top === null) throw new CliError(await describeMissingPath(context, source), status.not);
  const isDirectory = top.kind === 'directory';
  if (isDirectory && !isMove && !options.recursive) {
    throw new CliError(
      `Error: ${source} is a directory; to copy everything in it, add --recursive`,
    );
  }
  const isInside =
    options.targetDirectory &&
    (to.endsWith('/') || (await client.stat(given))?.kind === 'directory');
  const target = isInside
    ? `${directoryPrefix(given)}${source.slice(source.lastIndexOf('/') + 1)}`
    : given;
  const toTargetPath = (path: string): string =>
    isDirectory
      ? `${directoryPrefix(target)}${path.slice(directoryPrefix(source).length)}`
      : target;
  const omitsPresenceFiles = isDirectory && !isMove;
  const { existingRevisionByPath, leasedPaths, leasedTargetPaths, sourcePaths, targetPaths } =
    await checkTarget(context, source, target, {
      omitsPresenceFiles,
      toTargetPath,
    });
  if (!isMove && leasedPaths.length > 0 && !context.lifts('permanent-copy'))
    throw new CliError(
      `Error: a copy has no lease or TTL, so those of ${formatNames(leasedPaths)} would never expire; nothing was changed. To copy anyway, add ${context.optionFor('permanent-copy')}`,
    );
  if (!isMove) checkStaysTemporary(context, leasedTargetPaths);
  await guard?.confirm(
    `Move ${formatFileCount(sourcePaths.length)} from ${source} to ${target}`,
    true,
  );
  await checkWithPrograms(
    context,
    [
      ...sourcePaths.map((path) => ({ path: toTargetPath(path), origin: path })),
      ...(isMove ? sourcePaths.map((path) => ({ path, origin: null })) : []),
    ],
    async ({ origin }) => (origin === null ? null : ((await client.get(origin))?.body ?? null)),
  );
  const change: IntendedChange =
    isMove && existingRevisionByPath.size === 0
      ? { moved: { source, target, hasLeases: leasedPaths.length > 0 } }
      : {
          ...(isMove &&
            (isDirectory
              ? { deletedGlob: `${directoryPrefix(source)}**` }
              : { deletedPaths: [source] })),
          overwrittenPaths: targetPaths.filter((path) => existingRevisionByPath.has(path)),
          addedPaths: targetPaths.filter((path) => !existingRevisionByPath.has(path)),
        };
  const isHintNeeded = isDirectory || existingRevisionByPath.has(target);
  let [omitted, leased] = [0, 0];

  async function* steps(): AsyncGenerator<FileChangeStep> {
    for await (const [path, { body, lease, revision }] of readSource(client, source, {
      isDirectory,
      isMove,
    })) {
      if (omitsPresenceFiles && isPresenceFile({ path, lease })) {
        omitted++;
        continue;
      }
      if (lease !== 0 && !isMove) leased++;
      const write = {
        path: toTargetPath(path),
        body,
        revision: existingRevisionByPath.get(toTargetPath(path)) ?? 0,
      };
      rejectClusterPath(write.path);
      yield isMove ? { write: { ...write, lease }, remove: { path, revision } } : { write };
    }
  }
  const { isAtomic, count } = await withUndo(context, isHintNeeded ? change : {}, () =>
    applySteps(context, steps(), {
      name: isMove ? 'the move' : 'the copy',
      resumeAdvice: `run: doozer ${isMove ? 'mv -T' : 'cp -rT'} ${source} ${target}${formatLiftedOptions(context)}`,
    }),
  );
  if (count + omitted === 0)
    throw new CliError(await describeMissingPath(context, source), status.not);
  if (omitted > 0)
    printNotice(
      `doozer: warning: omitted ${formatFileCount(omitted)} of locks or service instances`,
    );
  if (leased > 0) {
    printNotice(
      `doozer: warning: copied ${formatFileCount(leased)} with a lease or TTL; a copy has none, and will not expire`,
    );
  }
  await context.print('', { source, target, files: count, atomic: isAtomic });
  if (!isMove || !isDirectory) return status.done;
  if ((await client.stat(source).catch(rethrowWithUnknownEffect)) === null) return status.done;
  printNotice(
    `doozer: files were written below ${source} during the move; "doozer find ${source}" lists them`,
  );
  return status.mismatch;
}

const formatLiftedOptions = ({ lifts, optionFor }: Context): string =>
  (['permanent-copy', 'rejected', 'unchecked'] as const)
    .filter((doubt) => lifts(doubt))
    .map((doubt) => ` ${optionFor(doubt)}`)
    .join('');

/**
 * Finds the reasons for which a transfer would fail halfway, before anything is written. Returns
 * the paths to write, and the revisions of the files that are at the target now.
 */
async function checkTarget(
  { connect, options, terminal }: Context,
  source: string,
  target: string,
  {
    omitsPresenceFiles,
    toTargetPath,
  }: { readonly omitsPresenceFiles: boolean; readonly toTargetPath: (path: string) => string },
): Promise<{
  readonly sourcePaths: readonly string[];
  readonly targetPaths: readonly string[];
  readonly existingRevisionByPath: ReadonlyMap<string, number>;
  /** Those of `sourcePaths` that have a lease. */
  readonly leasedPaths: readonly string[];
  readonly leasedTargetPaths: readonly string[];
}> {
  if (directoryPrefix(target).startsWith(directoryPrefix(source))) {
    throw new CliError(
      `Error: the target ${target} is ${target === source ? 'the same as' : 'inside'} the source ${source}`,
    );
  }
  const client = await connect();
  const sourceFiles = (await listFiles(terminal, client, source)).filter(
    (file) => !(omitsPresenceFiles && isPresenceFile(file)),
  );
  const sourcePaths = sourceFiles.map(({ path }) => path);
  const wanted = new Set(sourcePaths.map(toTargetPath));
  const existing = await listFiles(terminal, client, target);
  const existingRevisionByPath = new Map(existing.map(({ path, revision }) => [path, revision]));
  for (const path of wanted) {
    rejectClusterPath(path);
    if (path.length > limits.pathBytesMax) {
      throw new CliError(
        `Error: a path below ${target} would have more than ${limits.pathBytesMax} bytes`,
      );
    }
    if (directoryPrefix(path).startsWith(directoryPrefix(source))) {
      throw new CliError(`Error: the target ${path} would be inside the source ${source}`);
    }
    if (existingRevisionByPath.has(path) && options.ifAbsent) {
      throw new CliError(`Error: ${path} already exists; nothing was changed`, status.mismatch);
    }
  }
  const [obstacle] = findBlockingFiles(new Set(existingRevisionByPath.keys()), wanted);
  if (obstacle !== undefined) throw obstacleError(obstacle, 'delete it or choose another target');
  const leasedPaths = sourceFiles.filter(({ lease }) => lease).map(({ path }) => path);
  const leasedTargetPaths = existing
    .filter(({ lease, path }) => lease && wanted.has(path))
    .map(({ path }) => path);
  return {
    sourcePaths,
    targetPaths: [...wanted],
    existingRevisionByPath,
    leasedPaths,
    leasedTargetPaths,
  };
}

async function* readSource(
  client: Client,
  source: string,
  { isDirectory, isMove }: { readonly isDirectory: boolean; readonly isMove: boolean },
): AsyncGenerator<readonly [string, FileContent]> {
  if (!isDirectory) {
    const file = await client.get(source);
    if (file !== null) yield [source, file];
    return;
  }
  // A node stops retaining the listed revision once a large move has deleted too much of it.
  const walk = isMove ? walkPrefixResuming : walkPrefix;
  for await (const file of walk(client, directoryPrefix(source))) yield [file.path, file];
}
