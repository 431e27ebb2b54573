// Refuses a write, or warns, for what the programs that follow its files have found.

import { limits } from '../../../base/index.ts';
import { formatFindings, isSilent } from '../../../operations/config/programs.ts';
import {
  checkRemoval,
  checkWrite,
  type Finding,
  type ReadBody,
} from '../../../operations/config/write-check.ts';
import { findObjection, formatPrograms } from '../../../protocol/native/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';

type CheckOptions = {
  /** Completes "To write it anyway, ". */
  readonly remedy?: string;
  /** Gives the programs of a directory as much time as those of a document. */
  readonly isPatient?: boolean;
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
  { isPatient, remedy }: CheckOptions = {},
): Promise<void> {
  if (context.lifts('rejected') || files.length === 0) return;
  for await (const finding of checkWrite(await context.connect(), files, readBody, isPatient))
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

function report(
  { lifts, optionFor, printNotice, terminal }: CommandContext,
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
        `doozer: warning: not checked by ${formatPrograms(finding.survey.programs.filter(isSilent))}, which did not respond in time; ${statusAdvice} the programs use`,
      );
    case 'failed':
      // Most files have no program, so a script on a busy machine would print this for nothing.
      if (finding.error.code === 'ERR_TIMEOUT' && terminal.isOutputTty)
        printNotice(
          `doozer: warning: the node did not respond in time, so no running program has checked the change; ${statusAdvice} they use`,
        );
  }
}
