// Explains the arguments for which an undo found no changes, such as a mistyped path.
import { ClusterError, formatShellCommand } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { isUndoable } from '../../../core/undo/index.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import type { SelectedArgument } from '../../../operations/undo/selection.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { PastPoint } from '../../kit/times/restore-point.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import type { UndoRequest } from './request.ts';

/**
 * Warns about each unchanged argument that may mean etcd keys.
 *
 * @throws CliError if an argument selects no file, or if the change wrote none of the files.
 */
export async function checkArguments(
  context: CommandContext,
  { change, selection, target }: UndoRequest,
  plan: FilePlan,
): Promise<void> {
  const client = await context.connect();
  const problems: string[] = [];
  let hasEmpty = false;
  for (const argument of plan.unchangedArguments) {
    const advice = await adviseOnEtcdKeys(client, argument, target, plan.changedEtcdTwins);
    const isEmpty = change === null && !(await hasFiles(client, argument, target));
    hasEmpty ||= isEmpty;
    if (advice !== null) problems.push(advice);
    else if (isEmpty)
      problems.push(
        `${formatShellCommand(argument.words)} selects no file, now or since that state; check its spelling, or choose an earlier state`,
      );
  }
  const listAll = formatDoozerCommand(context, 'undo', '/');
  if (change !== null && plan.unchangedArguments.size === selection.arguments.length) {
    const reason =
      change.kind === 'id'
        ? `change ${change.id} wrote none of these files`
        : `no change to these files starts at revision ${change.first}, and an id includes the part after its colon`;
    const gaps = plan.gapsEndRevision === 0 ? '' : ', unless they were counters or had a lease';
    throw new CliError(
      `Error: ${reason}${gaps}; ${problems[0] ?? `to list all changes, run: ${listAll}`}`,
    );
  }
  if (hasEmpty) {
    const explanation = `To list the changes to all files, run: ${listAll}`;
    throw new CliError(`Error: nothing was undone: ${problems.join('; ')}`, status.not, {
      explanation,
    });
  }
  for (const problem of problems) context.printNotice(`doozer: warning: ${problem}`);
}

/** Returns advice if the etcd keys with the name of `argument` have changed since `start`. */
export async function adviseOnEtcdKeys(
  client: Client,
  { etcdTwins, words }: SelectedArgument,
  start: PastPoint | null,
  knownChanged: ReadonlySet<string> = new Set(),
): Promise<string | null> {
  for (const { glob, matches, prefix } of etcdTwins) {
    const isChanged =
      knownChanged.has(prefix) || (await hasChanges(client, glob.text, matches, start));
    if (isChanged)
      return `${formatShellCommand(words)} has no changes, but the etcd keys of that name do; select them with ${formatShellCommand(['--etcd-prefix', prefix])}`;
  }
  return null;
}

async function hasChanges(
  client: Client,
  glob: string,
  matches: (path: string) => boolean,
  start: PastPoint | null,
): Promise<boolean> {
  try {
    for await (const record of (await readHistory(client, glob, start, false, { allowsGaps: true }))
      .changes)
      if (matches(record.path) && isUndoable(record)) return true;
    return false;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    // A history that starts later has only changes since `start`.
    if (error.code === 'ERR_COMPACTED' && start !== null)
      return hasChanges(client, glob, matches, null);
    if (error.code === 'ERR_ACCESS_DENIED') return false;
    throw error;
  }
}

async function hasFiles(
  client: Client,
  { selectors }: SelectedArgument,
  start: PastPoint,
): Promise<boolean> {
  for (const { glob, matches } of selectors) {
    for await (const { path } of client.walk(glob.text)) if (matches(path)) return true;
    // A plan from the backup does not see the files that an earlier run of this undo has deleted.
    if (await hasChanges(client, glob.text, matches, start)) return true;
  }
  return false;
}
