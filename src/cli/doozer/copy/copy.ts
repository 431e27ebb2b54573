// Commands that copy and move files within the tree: `cp` and `mv`.

import { locateQueueFile } from '../../../core/paths/index.ts';
import {
  directoryPrefix,
  formatFileCount,
  rejectClusterPath,
} from '../../../operations/files/listing.ts';
import { planTransfer } from '../../../operations/files/transfer.ts';
import { parsePathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../kit/output/errors.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { checkWithPrograms } from '../files/check-programs.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import { describeMissingPath } from '../files/missing-path.ts';
import { runSteps } from '../files/run-steps.ts';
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
  const request = { source, target, isDirectory, isMove, ifAbsent: options.ifAbsent === true };
  const plan = await withProgress(context.terminal, (show) => planTransfer(client, request, show));
  const {
    existingRevisionByPath,
    leasedPaths,
    leasedTargetPaths,
    ownedPaths,
    sourcePaths,
    targetPaths,
  } = plan;
  if (!isMove && ownedPaths.length > 0 && !context.lifts('permanent-copy'))
    throw new CliError(
      `Error: a copy has no lease, so those of ${formatNames(ownedPaths)} would never expire; nothing was changed. To copy anyway, add ${context.optionFor('permanent-copy')}`,
    );
  if (!isMove) checkStaysTemporary(context, leasedTargetPaths);
  await guard?.confirm(
    `Move ${formatFileCount(sourcePaths.length)} from ${source} to ${target}`,
    true,
  );
  await checkWithPrograms(context, plan.offered, plan.readOffered);
  const needsMoveBack =
    leasedPaths.length > 0 || sourcePaths.some((path) => locateQueueFile(path) !== null);
  const change: IntendedChange =
    isMove && existingRevisionByPath.size === 0
      ? { moved: { source, target, needsMoveBack } }
      : {
          ...(isMove &&
            (isDirectory
              ? { deletedGlob: `${directoryPrefix(source)}**` }
              : { deletedPaths: [source] })),
          overwrittenPaths: targetPaths.filter((path) => existingRevisionByPath.has(path)),
          addedPaths: targetPaths.filter((path) => !existingRevisionByPath.has(path)),
        };
  const isHintNeeded = isDirectory || existingRevisionByPath.has(target);
  const { isAtomic, count } = await withUndo(context, isHintNeeded ? change : {}, () =>
    runSteps(context, plan.readSteps(), {
      name: isMove ? 'the move' : 'the copy',
      resumeAdvice: `run: doozer ${isMove ? 'mv -T' : 'cp -rT'} ${source} ${target}${formatLiftedOptions(context)}`,
    }),
  );
  const { leased, omitted } = plan.counts;
  if (count + omitted === 0)
    throw new CliError(await describeMissingPath(context, source), status.not);
  if (omitted > 0)
    printNotice(
      `doozer: warning: omitted ${formatFileCount(omitted)} of locks or service instances`,
    );
  if (leased > 0) {
    printNotice(
      `doozer: warning: copied ${formatFileCount(leased)} with a lease; a copy has none, and will not expire`,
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
