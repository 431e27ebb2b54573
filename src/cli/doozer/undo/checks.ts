// Rejects a plan that probably destroys more than the user wants, and warns about its other effects.
import { ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import {
  describeLastCopies,
  type Fingerprint,
  isUndoable,
  listPlanWarnings,
  type WriteRecord,
} from '../../../core/undo/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { isClusterPath } from '../files/listing.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import { readHistory } from '../history/retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { findMissingWrite } from './busy-files.ts';
import type { UndoCommands } from './commands.ts';
import { withLongestHistory } from './members.ts';
import { type CommandPlan, fingerprintBody } from './plan.ts';
import type { UndoRequest } from './request.ts';

/** @throws CliError if the plan could lose the only copy of a moved file, or deletes most of the files. */
export async function checkPlan(
  context: CommandContext,
  request: UndoRequest,
  plan: CommandPlan,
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
  { change, selection, target }: UndoRequest,
  plan: CommandPlan,
): Promise<string | null> {
  if (change?.kind !== 'id' || selection.words.includes('/')) return null;
  const isDeleting = plan.changes.some(({ past }) => past === null);
  const advice = `to undo all of it, run: ${formatDoozerCommand(context, 'undo', '--change', change.id)}`;
  const revertedByPath = new Map(
    plan.changes.map(({ current, path }) => [path, current?.fingerprint]),
  );
  const check = async (client: Client): Promise<string | null> => {
    let warning: string | null = null;
    let precedingValue: Fingerprint | undefined;
    const history = await readHistory(client, '/**', target, false, { allowsGaps: true });
    for await (const record of history.changes) {
      const { kind, path, source } = record;
      // A move writes its target and then deletes its source.
      const discarded = precedingValue;
      precedingValue = source?.tag === change.id ? revertedByPath.get(path) : undefined;
      if (source?.tag !== change.id || selection.matches(path) || isClusterPath(path)) continue;
      if (!isUndoable(record)) continue;
      if (kind === 'delete' && (isDeleting || (await hasReplaced(client, record, discarded))))
        throw new CliError(
          `Error: the change also deleted ${path}, as a move does, so undoing only this part could delete the only copy; nothing was changed; ${advice}`,
        );
      warning ??= `this undoes only a part of the change, which also includes ${path}; ${advice}`;
    }
    const missing = findMissingWrite(history, change.id, (path) => !selection.matches(path));
    if (missing === undefined) return warning;
    return `this undoes only a part of the change, which also includes the busy file ${missing.path}; if it moved that file here, this discards the only copy`;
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

async function hasReplaced(
  client: Client,
  { path, revision }: WriteRecord,
  value: Fingerprint | undefined,
): Promise<boolean> {
  if (value === undefined) return false;
  const query = {
    glob: path,
    unit: 'revision',
    includesBodies: true,
    allowsGaps: true,
    allowsBusyGaps: true,
  } as const;
  const { changes } = await client.admin.history({ ...query, after: revision - 1 });
  const body = changes[0]?.previous?.body;
  return body instanceof Uint8Array && fingerprintBody(body) === value;
}

/** @throws CliError if the plan deletes most of the selected files, as a much too early target does. */
export async function rejectMassDeletion(
  { connect, lifts, optionFor }: CommandContext,
  { bareRevision, selection }: UndoRequest,
  { changes }: CommandPlan,
): Promise<void> {
  if (lifts('most-files')) return;
  const deleted = new Set(changes.filter(({ past }) => past === null).map(({ path }) => path));
  const kept = new Set(changes.filter(({ past }) => past !== null).map(({ path }) => path));
  const client = await connect();
  for (const { glob, matches } of selection.selectors) {
    if (kept.size >= deleted.size) return;
    for await (const { lease, path } of client.walk(glob.text)) {
      if (!lease && matches(path) && !deleted.has(path) && kept.add(path).size >= deleted.size)
        return;
    }
  }
  const advice =
    bareRevision === null
      ? 'check that the target is not too early'
      : `--to ${bareRevision} is a revision, and the latest is ${await client.revision()}; for minutes, write --to ${bareRevision}m`;
  throw createRefusal(
    `this deletes ${kept.size === 0 ? 'all' : 'most'} of the selected files (${deleted.size}), because they did not exist yet; ${advice}`,
    optionFor('most-files'),
  );
}
