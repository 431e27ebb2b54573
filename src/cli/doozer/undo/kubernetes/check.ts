// Runs before an undo is confirmed, and predicts which objects Kubernetes would delete again.
//
// The garbage collector records the UIDs of deleted owners (`absentOwnerCache`), and does not remove
// one when the owner returns. It then deletes dependents without asking the API server for the owner.

import type { FilePlan } from '../../../../operations/undo/plan.ts';
import { CliError } from '../../../kit/output/cli-error.ts';
import type { CommandContext } from '../../subcommand.ts';
import type { UndoContext } from '../options.ts';
import { formatRepeat, formatSteps } from './advice.ts';
import { findControllerManagerState } from './controller-manager.ts';
import { findOrphans } from './missing-owners.ts';
import { isNamespacePath, isTerminating } from './namespaces.ts';
import { findPlannedObjects, formatObjectCount, type PlannedObjects } from './planned-objects.ts';

/**
 * Warns about the Kubernetes objects in `plan` that may not last. `revision` is the state that it restores.
 *
 * @throws CliError if the controller manager that saw their deletion still runs, except in a dry run.
 */
export async function checkKubernetesPlan(
  context: UndoContext,
  plan: FilePlan,
  revision: number,
): Promise<void> {
  for (const { past, path } of plan.changes) {
    if (past && isNamespacePath(path) && isTerminating(await plan.bodies.read(past.body)))
      context.printNotice(
        `doozer: warning: ${path} was already terminating, so Kubernetes will delete it again; choose an earlier state with --to`,
      );
  }
  for (const objects of await findPlannedObjects(plan)) {
    await warnAboutObjects(context, objects);
    if (!context.lifts('old-controller')) await checkCollector(context, objects, revision);
  }
}

const describeSome = (some: readonly { readonly path: string }[]): string =>
  `${formatObjectCount(some.length)} (${some[0]?.path}${some.length > 1 ? ', ...' : ''})`;

/** Warns about the deletions that a restart of the controller manager does not prevent. */
async function warnAboutObjects(
  { connect, printNotice }: CommandContext,
  objects: PlannedObjects,
): Promise<void> {
  const terminating = objects.all.filter(
    ({ isRestored, metadata, path }) =>
      isRestored && metadata?.isTerminating && !isNamespacePath(path),
  );
  if (terminating.length > 0)
    printNotice(
      `doozer: warning: ${describeSome(terminating)} had a deletionTimestamp, so Kubernetes will finish the deletion; choose an earlier state with --to`,
    );
  const orphans = await findOrphans(await connect(), objects);
  const owner = orphans[0]?.owner;
  if (owner !== undefined)
    printNotice(
      `doozer: warning: the garbage collector will delete ${describeSome(orphans)} again, because no owner was found; select the owners too, such as ${owner.kind} ${owner.name}`,
    );
  const early = objects
    .listEndangered()
    .filter(
      (object) =>
        object.isRestored &&
        objects.listRestoredOwners(object).some(({ created }) => created > object.created),
    );
  if (early.length > 0)
    printNotice(
      `doozer: warning: ${describeSome(early)} will return before a newer owner, and the garbage collector could act in between; keep kube-controller-manager stopped during the undo`,
    );
}

async function checkCollector(
  context: UndoContext,
  objects: PlannedObjects,
  revision: number,
): Promise<void> {
  const { options, printNotice } = context;
  const endangered = objects.listEndangered();
  if (endangered.length === 0) {
    const opaque = objects.all.filter(({ isRestored, metadata }) => isRestored && !metadata);
    if (opaque.length > 0)
      printNotice(
        `doozer: warning: cannot read the owners of ${describeSome(opaque)}, because of encryption or the format; if an owner was deleted too, stop kube-controller-manager during the undo`,
      );
    return;
  }
  const involved = endangered.flatMap((object) => [object, ...objects.listRestoredOwners(object)]);
  const paths = new Set(involved.map(({ path }) => path));
  const state = await findControllerManagerState(context, { root: objects.root, paths, revision });
  const risk = `garbage collector remembers deleted owners, and may delete ${describeSome(endangered)} again`;
  const steps = formatSteps(formatRepeat(context, revision));
  switch (state.kind) {
    case 'restarted':
      return printNotice('doozer: kube-controller-manager has restarted since the deletion');
    case 'stopped':
      return printNotice('doozer: kube-controller-manager is stopped; start it after the undo');
    case 'unknown':
      return printNotice(
        `doozer: warning: cannot tell whether kube-controller-manager has restarted since the deletion: ${state.reason}\nIts ${risk}. Unless it has restarted or is stopped:\n${steps}`,
      );
    case 'unchanged': {
      const problem = 'kube-controller-manager has not restarted since the deletion';
      const details = `It runs as ${state.holder}. Its ${risk}.\n${steps}\nTo write anyway, add --skip-controller-check.`;
      if (!options.dryRun) throw new CliError(`Error: ${problem}; nothing was changed\n${details}`);
      printNotice(`doozer: warning: ${problem}, so the undo would be refused\n${details}`);
    }
  }
}
