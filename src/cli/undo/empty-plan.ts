// A plan without changes is a success only if the files already are as the user wants them.
import { formatFileCount } from '../files/listing.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { UndoPlan } from './plan.ts';
import type { UndoRequest } from './request.ts';

/** @throws CliError with advice, if the plan skips all that the user asked for. */
export function checkEmptyPlan({ change }: UndoRequest, plan: UndoPlan): void {
  checkNoneBlockedByLease(plan);
  if (plan.unchangedCount > 0) return;
  const fail = (reason: string): never => {
    throw new CliError(`Error: nothing was undone, because ${reason}`, status.not);
  };
  if (plan.skippedPaths.changedLater.length > 0)
    fail(
      `the files were changed again later; to discard those changes too, use --to${change === null ? ' without --deleted' : ''}`,
    );
  if (change !== null && plan.skippedCount > 0)
    fail('an undo does not change files with a lease or the records of "doozer run"');
}

/** @throws CliError if a permanent file could not return. */
export function checkNoneBlockedByLease({ blockedByLeaseCount, changes }: UndoPlan): void {
  if (blockedByLeaseCount === 0) return;
  throw new CliError(
    `Error: cannot restore ${formatFileCount(blockedByLeaseCount)} whose path now has a file with a lease; unless that is a lock in use, delete it and undo with --to`,
    status.mismatch,
    { effect: changes.length === 0 ? 'none' : 'unknown' },
  );
}
