// A plan without changes is a success only if the files already are as the user wants them.
import { formatFileCount } from '../files/listing.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { UndoPlan } from './plan.ts';
import type { UndoRequest } from './request.ts';

/** @throws CliError with advice, if the plan skips all that the user asked for. */
export function checkEmptyPlan({ change }: UndoRequest, plan: UndoPlan): void {
  checkNoneBlockedByLease(plan);
  // With --to, every file of that state exists, although --deleted may leave it with a later value.
  if (change === null || plan.unchangedCount > 0 || plan.skippedCount === 0) return;
  const reason =
    plan.skippedPaths.changedLater.length > 0
      ? 'the files were changed again later; to discard those changes too, use --to'
      : 'an undo does not change files with a lease or the records of "doozer run"';
  throw new CliError(`Error: nothing was undone, because ${reason}`, status.not);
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
