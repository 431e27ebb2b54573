// Rejects a plan that probably destroys more than the user wants, and warns about its other effects.
import { ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { describeLastCopies, listPlanWarnings } from '../../../core/undo/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import { findMassDeletion, findUnselectedWrites } from '../../../operations/undo/risks.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import type { UndoCommands } from './commands.ts';
import type { UndoRequest } from './request.ts';

/** @throws CliError if the plan could lose the only copy of a moved file, or deletes most of the files. */
export async function checkPlan(
  context: CommandContext,
  request: UndoRequest,
  plan: FilePlan,
  commands: UndoCommands,
): Promise<void> {
  const warn = (text: string): void => context.printNotice(`doozer: warning: ${text}`);
  const lastCopies = describeLastCopies(plan);
  if (lastCopies !== null && !context.lifts('last-copy')) {
    const isRestorable = plan.listSkipped('changedLater').length > 0;
    const alternative = isRestorable
      ? `\nTo restore the skipped files too, and discard what was written to them later, run: ${commands.formatForced()}`
      : '';
    throw createRefusal(lastCopies + alternative, context.optionFor('last-copy'));
  }
  for (const warning of listPlanWarnings(plan)) warn(warning);
  const rest = await checkUnselectedWrites(context, request, plan);
  if (rest !== null) warn(rest);
  if (request.change === null) await rejectMassDeletion(context, request, plan);
}

const createRefusal = (reason: string, option: string): CliError =>
  new CliError(`not written: ${reason}\nTo write it anyway, add ${option}`, status.not);

/**
 * Returns a warning if the paths omit a part of the change.
 *
 * @throws CliError if they may select only the target of a move, whose undo would delete the only copy.
 */
async function checkUnselectedWrites(
  context: CommandContext,
  request: UndoRequest,
  plan: FilePlan,
): Promise<string | null> {
  const { change, selection } = request;
  if (change?.kind !== 'id' || selection.words.includes('/')) return null;

  const advice = `to undo all of it, run: ${formatDoozerCommand(context, 'undo', '--change', change.id)}`;
  const check = async (source: Client): Promise<string | null> => {
    const { any, busy, movedFrom } = await findUnselectedWrites(source, request, plan);
    if (movedFrom !== null)
      throw new CliError(
        `Error: the change also deleted ${movedFrom}, as a move does, so undoing only this part could delete the only copy; nothing was changed; ${advice}`,
      );
    if (busy !== null)
      return `this undoes only a part of the change, which also includes the busy file ${busy}; if it moved that file here, this discards the only copy`;
    return any && `this undoes only a part of the change, which also includes ${any}; ${advice}`;
  };
  try {
    return await withLongestHistory(context, '/**', check);
  } catch (error) {
    // The plan may come from the backup, which reaches further back.
    if (!(error instanceof ClusterError)) throw error;
    if (plan.changes.every(({ current }) => current === null)) return null;
    return `cannot check whether the change also moved files here from elsewhere (${error.code}), in which case this discards their only copy; ${advice}`;
  }
}

/** @throws CliError if the plan deletes most of the selected files, as a much too early target does. */
export async function rejectMassDeletion(
  { connect, lifts, optionFor }: CommandContext,
  { bareRevision, selection }: UndoRequest,
  plan: FilePlan,
): Promise<void> {
  if (lifts('most-files')) return;
  const client = await connect();
  const found = await findMassDeletion(client, selection, plan);
  if (found === null) return;
  const advice =
    bareRevision === null
      ? 'check that the target is not too early'
      : `--to ${bareRevision} is a revision, and the latest is ${await client.revision()}; for minutes, write --to ${bareRevision}m`;
  throw createRefusal(
    `this deletes ${found.keptCount === 0 ? 'all' : 'most'} of the selected files (${found.deletedCount}), because they did not exist yet; ${advice}`,
    optionFor('most-files'),
  );
}
