// Refuses a write, or warns, for what the programs that follow its files have found.

import { escapeControls, limits } from '../../../base/index.ts';
import { formatFindings, isSilent } from '../../../operations/config/programs.ts';
import {
  checkRemoval,
  checkWrite,
  type Finding,
  type ReadBody,
} from '../../../operations/config/write-check.ts';
import {
  type ConfigSurvey,
  findObjection,
  formatPrograms,
} from '../../../protocol/native/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';

type CheckOptions = {
  /** Completes "To write it anyway, ". */
  readonly remedy?: string;
};

/**
 * A command that ignores rejections makes no check.
 *
 * @throws CliError if a program rejects the change or cannot check it, unless the command line lifts that doubt.
 */
export async function checkWithPrograms<File extends { readonly path: string }>(
  context: CommandContext,
  files: readonly File[],
  readBody: ReadBody<File>,
  { remedy }: CheckOptions = {},
): Promise<void> {
  if (context.lifts('rejected') || files.length === 0) return;
  for await (const finding of checkWrite(await context.connect(), files, readBody))
    report(context, finding, remedy, files.length === 1);
}

/** Like `checkWithPrograms`, for the deletion of those of `paths` that exist, and of the files below `prefixes`. */
export async function checkDeletion(
  context: CommandContext,
  paths: readonly string[],
  prefixes: readonly string[],
): Promise<void> {
  if (context.lifts('rejected')) return;
  for await (const finding of checkRemoval(await context.connect(), paths, prefixes))
    report(context, finding);
}

const statusAdvice = '"doozer config status" shows what';

function formatSilent({ programs, unchecked }: ConfigSurvey): string {
  const silent = programs.filter(isSilent);
  const nodes = unchecked.map(({ node }) => `any programs on the node ${escapeControls(node)}`);
  return [...(silent.length > 0 ? [formatPrograms(silent)] : []), ...nodes].join(' and ');
}

function report(
  { lifts, optionFor, printNotice }: CommandContext,
  finding: Finding,
  remedy = `add ${optionFor('rejected')}`,
  isOneFile = false,
): void {
  const refuse = (reason: string, advice: string): never => {
    throw new CliError(`not written: ${reason}\nTo write it anyway, ${advice}`, status.not);
  };
  switch (finding.kind) {
    case 'rejected':
      return refuse(`${findObjection(finding.survey)}${formatFindings(finding.survey)}`, remedy);
    case 'unchecked':
      // Only a value below /etcd exceeds an offer by itself. Commands such as `put` lack the doubt `unchecked`.
      if (!isOneFile && lifts('unchecked')) return;
      return refuse(
        `a running program follows ${finding.followed}, and cannot check a change that exceeds ${limits.transactionOperationsMax} files or 1 MiB, or whose files cannot be listed`,
        isOneFile ? remedy : `add ${optionFor('unchecked')}`,
      );
    case 'silent':
      return printNotice(
        `doozer: warning: not checked by ${formatSilent(finding.survey)}, which did not respond in time; ${statusAdvice} the programs use`,
      );
    case 'failed':
      // The write reports any other error itself.
      if (finding.error.code === 'ERR_TIMEOUT' || finding.error.code === 'ERR_OVERLOADED')
        printNotice(
          `doozer: warning: the node did not respond in time, so no running program has checked the change; ${statusAdvice} they use`,
        );
  }
}
