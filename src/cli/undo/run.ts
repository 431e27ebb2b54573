// `doozer undo`: selects the files, plans their changes, asks, and writes.
import { isFlagOn } from '../arguments/flags.ts';
import { formatFileCount } from '../files/listing.ts';
import { applySteps } from '../files/steps.ts';
import { findScopes, formatDoozerCommand } from '../files/undo-advice.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from './body-store.ts';
import { listBulkChanges } from './list.ts';
import { UndoPlan } from './plan.ts';
import { formatSkipped, printPlan, summarisePlan } from './print-plan.ts';
import { parseUndoRequest, type UndoRequest } from './request.ts';
import { parseSelection, type Selection } from './selection.ts';
import { fillPlan, withLongestHistory } from './sources.ts';

export async function runUndo(context: CommandContext, paths: readonly string[]): Promise<number> {
  const { flags, printNotice, terminal } = context;
  const selection = parseSelection(context, paths);
  const request = parseUndoRequest(context, selection);
  if (request === null) {
    await withLongestHistory(context, selection.enclosingGlob, (source) =>
      listBulkChanges(context, source, selection),
    );
    return status.done;
  }
  const isDryRun = isFlagOn(flags, 'dry-run');
  const plan = new UndoPlan(await BodyStore.open(terminal), isFlagOn(flags, 'deleted'));
  try {
    const { revision, source } = await fillPlan(context, request, plan);
    await printPlan(context, plan, isDryRun);
    printNotice(`doozer: revision ${revision}, from the ${source}: ${summarisePlan(plan)}`);
    if (plan.changes.length === 0 || isDryRun) {
      printNotice(isDryRun ? 'doozer: dry run, so nothing was written' : 'doozer: nothing to undo');
      return status.done;
    }
    await confirm(context, plan);
    return await applyPlan(context, request, revision, plan);
  } finally {
    await plan.bodies.close();
  }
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

/** Reversing `undo / --change 42` for all of `/` would also discard every later write in the cluster. */
function narrowSelection({ matches, words }: Selection, { changes }: UndoPlan): readonly string[] {
  const scopes = findScopes(changes.map(({ path }) => path));
  const selectsSubtrees = !words.some((word) => /[*?]|^--kubernetes-namespace$/.test(word));
  return selectsSubtrees && scopes.every(matches) ? scopes : words;
}

async function applyPlan(
  context: CommandContext,
  { changeEnd, selection }: UndoRequest,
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
  printNotice(
    `doozer: to undo this, run: ${formatUndo(...narrowSelection(selection, plan), '--to', `doozer:${await client.revision()}`)}`,
  );
  // "10 minutes ago" would mean another state in a second run.
  const target =
    changeEnd === null
      ? ['--to', `doozer:${revision}`]
      : ['--change', `${revision + 1}-${changeEnd}`];
  let conflictCount = 0;
  const { count } = await applySteps(context, plan.listSteps(), {
    name: 'the undo',
    resumeAdvice: `run: ${formatUndo(...selection.words, ...target, ...(isFlagOn(flags, 'deleted') ? ['--deleted'] : []))}`,
    stepCount: plan.changes.length,
    onConflict: (path) => {
      conflictCount++;
      return terminal.write(formatSkipped(path, 'conflict', isJson));
    },
  });
  const skipped = conflictCount === 0 ? '' : `, and ${conflictCount} skipped because of a conflict`;
  printNotice(`doozer: undone: ${formatFileCount(count - conflictCount)} changed${skipped}`);
  return conflictCount === 0 ? status.done : status.mismatch;
}
