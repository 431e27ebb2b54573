// `doozer undo`: selects the files, plans their changes, asks, and writes.
import { allGiven, isFlagOn } from '../arguments/flags.ts';
import { formatFileCount } from '../files/listing.ts';
import { applySteps } from '../files/steps.ts';
import { findScopes, formatDoozerCommand } from '../files/undo-advice.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from './body-store.ts';
import { checkEmptyPlan, checkNoneBlockedByLease } from './empty-plan.ts';
import { checkKubernetesPlan } from './kubernetes/check.ts';
import { verifyKubernetesObjects } from './kubernetes/verify.ts';
import { listChanges } from './list.ts';
import { withLongestHistory } from './members.ts';
import { UndoPlan } from './plan.ts';
import { formatSkipped, printPlan, summarisePlan } from './print-plan.ts';
import {
  formatChange,
  parseChange,
  parseUndoRequest,
  rejectChangeId,
  type UndoRequest,
} from './request.ts';
import { parseSelection, type Selection } from './selection.ts';
import { fillPlan, type PlanOrigin } from './sources.ts';
import { checkArguments } from './unmatched-arguments.ts';
import { warnAboutPlan } from './warnings.ts';

export async function runUndo(context: CommandContext, paths: readonly string[]): Promise<number> {
  const { flags, printNotice, terminal } = context;
  for (const path of paths) rejectChangeId(path);
  const selection = parseSelection(context, isIdAlone(context, paths) ? ['/'] : paths);
  const request = parseUndoRequest(context, selection);
  if (request === null) {
    await withLongestHistory(context, selection.enclosingGlob, (source) =>
      listChanges(context, source, selection),
    );
    return status.done;
  }
  const isDryRun = isFlagOn(flags, 'dry-run');
  const plan = new UndoPlan(await BodyStore.open(terminal), selection, isFlagOn(flags, 'deleted'));
  try {
    const { revision, source } = await fillPlan(context, request, plan);
    await checkArguments(context, request, plan);
    await printPlan(context, plan, isDryRun);
    printNotice(`doozer: revision ${revision}, from the ${source}: ${summarisePlan(plan)}`);
    adviseOnLaterFiles(context, request, source, plan);
    if (plan.changes.length > 0) await warnAboutPlan(context, request, plan);
    await checkKubernetesPlan(context, plan, revision);
    if (isDryRun) {
      printNotice('doozer: dry run, so nothing was written');
      return status.done;
    }
    if (plan.changes.length === 0) {
      checkEmptyPlan(request, plan);
      if (plan.notDeletedCount > 0 && plan.unchangedCount === 0)
        printNotice(
          `doozer: warning: --deleted ignores ${formatFileCount(plan.notDeletedCount)} that changed in other ways; omit it to undo that`,
        );
      printNotice('doozer: nothing to undo');
      return status.done;
    }
    await confirm(context, plan);
    const result = await applyPlan(context, request, revision, plan);
    checkNoneBlockedByLease(plan);
    return result;
  } finally {
    await plan.bodies.close();
  }
}

/** An id needs no path, because it selects its files by itself. */
const isIdAlone = (context: CommandContext, paths: readonly string[]): boolean =>
  paths.length === 0 &&
  ['etcd-prefix', 'kubernetes-namespace'].every((name) => !allGiven(context.flags, name).length) &&
  parseChange(context)?.kind === 'id';

/** --to does not restore a file that was created after the target, which the user may not expect. */
function adviseOnLaterFiles(
  context: CommandContext,
  { change, selection }: UndoRequest,
  source: PlanOrigin['source'],
  { changes, createdAndDeletedCount, skippedPaths }: UndoPlan,
): void {
  if (change !== null) return;
  const list = formatDoozerCommand(context, 'undo', ...selection.words);
  const count =
    skippedPaths.createdLater.length + (changes.length === 0 ? createdAndDeletedCount : 0);
  if (count > 0)
    context.printNotice(
      `doozer: warning: this does not restore ${formatFileCount(count)} that did not exist yet; give a later state, or choose the deletion from: ${list}`,
    );
  else if (source === 'backup' && isFlagOn(context.flags, 'deleted'))
    context.printNotice(
      'doozer: warning: this does not restore files that were created after that state; for those, give a later one',
    );
}

async function confirm({ flags, terminal }: CommandContext, { changes }: UndoPlan): Promise<void> {
  if (isFlagOn(flags, 'yes')) return;
  if (terminal.prompt === undefined)
    throw new CliError(
      'Error: there is no terminal to confirm the undo; nothing was changed; add --yes',
    );
  const answer = await terminal.prompt(`Change ${formatFileCount(changes.length)}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError('doozer: nothing was changed');
}

/** Without an id, a reversal for all of `/` would also discard every later write in the cluster. */
function narrowSelection({ matches, words }: Selection, { changes }: UndoPlan): readonly string[] {
  const scopes = findScopes(changes.map(({ path }) => path));
  const selectsSubtrees = !words.some((word) => /[*?]|^--kubernetes-namespace$/.test(word));
  return selectsSubtrees && scopes.every(matches) ? scopes : words;
}

async function applyPlan(
  context: CommandContext,
  { change, selection }: UndoRequest,
  revision: number,
  plan: UndoPlan,
): Promise<number> {
  const { flags, isJson, printNotice, terminal } = context;
  const backupWords = flags.given.flatMap(([name, value]) =>
    name.startsWith('backup') ? [`--${name}`, value] : [],
  );
  const formatUndo = (...words: string[]): string =>
    formatDoozerCommand(context, 'undo', ...words, ...backupWords);
  const client = await context.connect();
  const latest = await client.revision();
  const ownId = client.admin.getChangeId();
  const reversal = ownId === null ? ['--to', `doozer:${latest}`] : ['--change', ownId];
  printNotice(
    `doozer: to undo this, run: ${formatUndo(...narrowSelection(selection, plan), ...reversal)}`,
  );
  // "10 minutes ago" would mean another state in a second run.
  const target =
    change === null ? ['--to', `doozer:${revision}`] : ['--change', formatChange(change)];
  let conflictCount = 0;
  const { count } = await applySteps(context, plan.listSteps(), {
    name: 'the undo',
    resumeAdvice: `run: ${formatUndo(...selection.words, ...target, ...(isFlagOn(flags, 'deleted') ? ['--deleted'] : []))}`,
    stepCount: plan.changes.length,
    onConflict: (path, isDependent) => {
      conflictCount++;
      return terminal.write(formatSkipped(path, isDependent ? 'lastCopy' : 'conflict', isJson));
    },
  });
  const skipped = conflictCount === 0 ? '' : `, and ${conflictCount} skipped because of a conflict`;
  printNotice(`doozer: undone: ${formatFileCount(count - conflictCount)} changed${skipped}`);
  await verifyKubernetesObjects(context, plan, revision);
  return conflictCount === 0 ? status.done : status.mismatch;
}
