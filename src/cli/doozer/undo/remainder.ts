// Reports what an undo has left as it was, and how to restore that anyway.
import { formatPaths } from '../../../core/undo/index.ts';
import { formatFileCount } from '../../../operations/files/listing.ts';
import type { UndoExecution } from '../../../operations/undo/execution.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import { adviseOnMovedQueues } from '../../../operations/undo/queue-moves.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import type { UndoCommands } from './commands.ts';

const listPaths = (files: readonly { readonly path: string }[]): string[] =>
  files.map(({ path }) => path);

/** Returns the exit status. */
export function reportOutcome(
  { printNotice }: CommandContext,
  commands: UndoCommands,
  plan: FilePlan,
  execution: UndoExecution,
): number {
  const [conflicts, expired] = [
    execution.listPaths('conflict', 'lastCopy'),
    execution.listPaths('expired'),
  ];
  const changedCount = execution.appliedCount;
  const left = [...conflicts, ...expired, ...listLeftPaths(plan)];
  // An undo never covers locks, the keys of programs and the records of `doozer run` and of jobs, which change on every ordinary day.
  const exemptReasons = ['leased', 'program', 'expired', 'supervisor', 'job'] as const;
  const exemptCount = exemptReasons.flatMap((reason) => plan.listSkipped(reason)).length;
  const isComplete = left.length === exemptCount + expired.length;
  const changed = `undone: ${formatFileCount(changedCount)} changed`;
  const [some, none] = isComplete
    ? [changed, 'nothing to undo']
    : [`partly ${changed}`, 'no file changed'];
  const skipped =
    left.length === 0 ? '' : `; ${formatFileCount(left.length)} skipped: ${formatPaths(left)}`;
  printNotice(`doozer: ${changedCount > 0 ? some : none}${skipped}`);
  for (const advice of listAdvice(commands, plan, conflicts)) printNotice(`doozer: ${advice}`);
  return isComplete ? status.done : status.not;
}

/** A file that did not exist in the requested state is not missing from it. */
const listLeftPaths = ({ skipped }: FilePlan): string[] =>
  skipped.filter(({ reason }) => reason !== 'createdLater').map(({ file }) => file.path);

export const adviseOnJobs = (commands: UndoCommands, jobs: readonly string[]): string =>
  `the jobs keep what they have recorded since; to rewind them too, which can repeat their work, run: ${commands.formatForJobs(jobs)}`;

export const oldNodeAdvice =
  'a node of 0.11.0 does not report expiries, so files with a TTL stay as they are; upgrade the nodes and repeat the undo, or use "doozer backup put"';

function listAdvice(
  commands: UndoCommands,
  plan: FilePlan,
  conflicts: readonly string[],
): string[] {
  const changed = [...conflicts, ...listPaths(plan.listSkipped('changedLater'))];
  const records = listPaths(plan.listSkipped('supervisor'));
  const jobs = plan.listKeptJobs();
  return [
    plan.listSkipped('leased').length > 0 &&
      'an undo never restores or deletes a lock, a service instance or a file with a lease',
    plan.listSkipped('program').length > 0 &&
      'an undo leaves a file with a TTL as a program has left it',
    plan.listSkipped('unknownWriter').length > 0 &&
      '"doozer backup put" restores missing files with a TTL, including those that a program has deleted',
    plan.listSkipped('oldNode').length > 0 && oldNodeAdvice,
    plan.listSkipped('historyGap').length > 0 &&
      'only a backup has the earlier values of counters; name one with --backup',
    plan.listSkipped('busyFile').length > 0 &&
      'only a backup has the dropped versions of busy files; name one with --backup, and use --to',
    plan.listSkipped('movedAgain').length > 0 &&
      'a file that was moved again would exist twice; undo that move first',
    records.length > 0 &&
      `to change the records of "doozer run" anyway, run: ${commands.formatForPaths(records)}`,
    jobs.length > 0 && adviseOnJobs(commands, jobs),
    ...adviseOnMovedQueues(plan, (words) => commands.formatOther(words)),
    conflicts.length > 0 && 'if another file is in the way of a path, move or delete it first',
    changed.length > 0 &&
      `to undo the change to ${formatFileCount(changed.length)} anyway, and discard what was written later, run: ${commands.formatForced()}`,
  ].filter((advice) => advice !== false);
}

/**
 * A plan without changes is a success only if some files already are as the user wants them.
 *
 * @throws CliError with advice, if the plan skips all that the user asked for.
 */
export function checkEmptyPlan(commands: UndoCommands, plan: FilePlan): void {
  checkNoneBlockedByLease(plan);
  const fail = (reason: string): never => {
    const advice = listAdvice(commands, plan, []).join('; ');
    throw new CliError(`Error: nothing was undone, because ${reason}; ${advice}`, status.not);
  };
  if (plan.listSkipped('historyGap').length > 0) fail('the history no longer has these counters');
  if (plan.listSkipped('busyFile').length > 0)
    fail('the history has dropped versions of these files');
  if (plan.listSkipped('oldNode').length + plan.listSkipped('unknownWriter').length > 0)
    fail('these files have or had a lease or TTL');
  if (plan.listSkipped('movedQueue').length > 0) fail('these are the files of a moved queue');
  if (plan.unchangedCount > 0) return;
  if (plan.listSkipped('changedLater').length > 0) fail('the files were changed again later');
  if (plan.options.isOneChange && plan.skipped.length > 0) fail('all of its files were skipped');
}

/** @throws CliError if a permanent file could not return. */
export function checkNoneBlockedByLease(plan: FilePlan): void {
  const blocked = [...plan.listSkipped('leased'), ...plan.listSkipped('program')].filter(
    ({ past }) => past?.isLeased === false,
  );
  if (blocked.length === 0) return;
  throw new CliError(
    `Error: cannot restore ${formatFileCount(blocked.length)} whose path now has a file with a lease or TTL; unless that is a lock in use, delete it and undo with --allow later-writes`,
    status.mismatch,
    { effect: plan.changes.length === 0 ? 'none' : 'unknown' },
  );
}
