// `doozer undo`: selects the files, plans their changes, asks, and writes.
import { must } from '../../../base/index.ts';
import { describeGaps } from '../../../core/undo/index.ts';
import { formatFileCount } from '../../../operations/files/listing.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { toUndoPurpose, UndoExecution } from '../../../operations/undo/execution.ts';
import { FilePlan } from '../../../operations/undo/plan.ts';
import { askYesOrNo } from '../../kit/ask.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { beginChange } from '../begin-change.ts';
import { checkWithPrograms } from '../files/check-programs.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from './body-store.ts';
import { checkPlan } from './checks.ts';
import { UndoCommands } from './commands.ts';
import { checkKubernetesPlan } from './kubernetes/check.ts';
import { verifyKubernetesObjects } from './kubernetes/verify.ts';
import { findLastCommand } from './last-command.ts';
import { listChanges } from './list.ts';
import type { UndoContext } from './options.ts';
import { formatSkipped, printPlan, summarisePlan } from './print-plan.ts';
import {
  checkEmptyPlan,
  checkNoneBlockedByLease,
  oldNodeAdvice,
  reportOutcome,
} from './remainder.ts';
import { parseChange, parseUndoRequest, rejectChangeId, type UndoRequest } from './request.ts';
import { parseSelection } from './selection.ts';
import { fillPlan, type PlanOrigin } from './sources.ts';
import { checkArguments } from './unmatched-arguments.ts';

export async function runUndo(context: UndoContext, paths: readonly string[]): Promise<number> {
  const { options, printNotice, terminal } = context;
  for (const path of paths) rejectChangeId(path);
  const selection = parseSelection(context, needsNoPath(context, paths) ? ['/'] : paths);
  const request = await parseUndoRequest(context, selection, () =>
    findLastCommand(context, selection),
  );
  if (request === null) {
    await withLongestHistory(context, selection.enclosingGlob, (source) =>
      listChanges(context, source, selection),
    );
    return status.done;
  }
  const plan = new FilePlan(await BodyStore.open(terminal), selection, {
    isOneChange: request.change !== null,
    isOnlyDeleted: options.deleted === true,
    isForced: context.lifts('later-writes'),
  });
  try {
    const { revision, source } = await fillPlan(context, request, plan);
    await checkArguments(context, request, plan);
    await printPlan(context, plan, options.dryRun === true);
    printNotice(`doozer: revision ${revision}, from the ${source}: ${summarisePlan(plan)}`);
    if (plan.gapsEndRevision > 0)
      printNotice(`doozer: warning: ${describeGaps(plan.gapsEndRevision)}`);
    // The gaps of such a node hide the files, so the plan cannot name them.
    if (plan.gapsEndRevision > 0 && plan.passedExpiry === 0)
      printNotice(`doozer: warning: ${oldNodeAdvice}`);
    adviseOnLaterFiles(context, request, source, plan);
    const commands = new UndoCommands(context, request, revision);
    if (plan.changes.length > 0) await checkPlan(context, request, plan, commands);
    await checkWithPrograms(
      context,
      plan.changes,
      ({ past }) => past && plan.bodies.read(past.body),
    );
    await checkKubernetesPlan(context, plan, revision);
    if (options.dryRun) {
      printNotice('doozer: dry run, so nothing was written');
      return status.done;
    }
    const execution = new UndoExecution(plan);
    if (plan.changes.length === 0) {
      checkEmptyPlan(commands, plan);
      if (plan.notDeletedCount > 0 && plan.unchangedCount === 0)
        printNotice(
          `doozer: warning: --deleted ignores ${formatFileCount(plan.notDeletedCount)} that changed in other ways; omit it to undo that`,
        );
      if (await confirmRewrites(context, plan)) {
        await beginUndo(context, request, revision, plan);
        await execute(context, commands, execution);
      }
      return reportOutcome(context, commands, plan, execution);
    }
    await confirm(context, plan);
    await beginUndo(context, request, revision, plan);
    await printReversal(context, commands, plan);
    await execute(context, commands, execution);
    const exitStatus = reportOutcome(context, commands, plan, execution);
    await verifyKubernetesObjects(context, plan, revision);
    checkNoneBlockedByLease(plan);
    return exitStatus;
  } finally {
    await plan.bodies.close();
  }
}

/** An id and --last select their files by themselves. */
const needsNoPath = (context: UndoContext, paths: readonly string[]): boolean =>
  paths.length === 0 &&
  context.options.etcdPrefix.length === 0 &&
  context.options.kubernetesNamespace.length === 0 &&
  (context.options.last || parseChange(context)?.kind === 'id');

/** --to does not restore a file that was created after the target, which the user may not expect. */
function adviseOnLaterFiles(
  context: UndoContext,
  { change, selection }: UndoRequest,
  source: PlanOrigin['source'],
  plan: FilePlan,
): void {
  if (change !== null) return;
  const list = formatDoozerCommand(context, 'undo', ...selection.words);
  const count =
    plan.listSkipped('createdLater').length +
    (plan.changes.length === 0 ? plan.createdAndDeletedCount : 0);
  if (count > 0)
    context.printNotice(
      `doozer: warning: this does not restore ${formatFileCount(count)} that did not exist yet; give a later state, or choose the deletion from: ${list}`,
    );
  else if (source === 'backup' && context.options.deleted)
    context.printNotice(
      'doozer: warning: this does not restore files that were created after that state; for those, give a later one',
    );
}

async function confirm({ lifts, terminal }: UndoContext, { changes }: FilePlan): Promise<void> {
  if (lifts('undo-plan')) return;
  if (terminal.prompt === undefined)
    throw new CliError(
      'Error: there is no terminal to confirm the undo; nothing was changed; add --yes',
    );
  if (!(await askYesOrNo(terminal.prompt, `Change ${formatFileCount(changes.length)}?`)))
    throw new CliError('doozer: nothing was changed');
}

/** These writes change no value, so a script without --yes succeeds without them. */
async function confirmRewrites(
  { lifts, terminal }: UndoContext,
  { rewrites }: FilePlan,
): Promise<boolean> {
  if (rewrites.length === 0) return false;
  const question = `The change wrote the same value again to ${formatFileCount(rewrites.length)}. Mark it as undone?`;
  return lifts('undo-plan') || (await askYesOrNo(terminal.prompt, question));
}

/** @param revision  the state that the plan returns to. */
export async function beginUndo(
  { connect, options, purpose }: UndoContext,
  { change }: UndoRequest,
  revision: number,
  plan: FilePlan,
): Promise<void> {
  const client = await connect();
  const first = revision + 1;
  const undone = change ?? { kind: 'range', first, last: Math.max(first, await client.revision()) };
  beginChange(client, { ...purpose, ...toUndoPurpose(plan, undone, options.last) });
}

async function printReversal(
  { connect, printNotice }: CommandContext,
  commands: UndoCommands,
  plan: FilePlan,
): Promise<void> {
  const id = must((await connect()).admin.getChangeId(), 'a connected command has a change id');
  const paths = [...plan.changes, ...plan.rewrites].map(({ path }) => path);
  printNotice(`doozer: to undo this, run: ${commands.formatReversal(paths, id)}`);
}

async function execute(
  { connect, isJson, printNotice, terminal }: CommandContext,
  commands: UndoCommands,
  execution: UndoExecution,
): Promise<void> {
  const client = await connect();
  await withProgress(terminal, (show) =>
    execution.apply(client, {
      resumeAdvice: `run: ${commands.formatRepeated()}`,
      notify: (message) => printNotice(`doozer: ${message}`),
      show,
      onSkipped: (path, reason) => terminal.write(formatSkipped(path, reason, isJson)),
    }),
  );
}
