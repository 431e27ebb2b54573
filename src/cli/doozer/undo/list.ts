// `doozer undo` without a target: lists the recent changes to choose from.
import type { Client } from '../../../client/index.ts';
import {
  ChangeLog,
  countFiles,
  describeGaps,
  formatChangeName,
  formatPaths,
  formatRange,
  formatUndoneName,
  isGuess,
  type LoggedChange,
  mayPredate,
  type Span,
} from '../../../core/undo/index.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import { describeBusyGaps, selectsGap } from '../../../operations/undo/busy-files.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { writtenByField } from '../../../protocol/native/index.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import { formatChangeTable, formatPlace, toDirectory } from './change-table.ts';
import { findRevisionBeforeDeletion, namespacePath } from './kubernetes/namespaces.ts';
import type { UndoContext } from './options.ts';
import { adviseOnEtcdKeys } from './unmatched-arguments.ts';

/** The list has this many changes of each kind that `selectNotable` looks for. */
const shownCount = 8;
const shownPerDirectoryMax = 3;

export async function listChanges(
  context: UndoContext,
  source: Client,
  selection: Selection,
): Promise<void> {
  const { options, isJson, printNotice, terminal } = context;
  const { after, busyGaps, changes, getCompleteAfter, missingWrites } = await readHistory(
    source,
    selection.enclosingGlob,
    null,
    false,
    { allowsGaps: true },
  );
  const log = new ChangeLog();
  for await (const record of changes)
    if (selection.isListed(record.path) && !selection.omits(record)) log.add(record);
  const all = log.finish();
  const shown = isJson ? all : selectNotable(all);
  if (isJson) await terminal.write(all.map(toJsonLines).join(''));
  else if (all.length > 0) await terminal.write(formatChangeTable(shown));
  if (all.length === 0) {
    printNotice('doozer: the history has no changes to these files');
    for (const argument of selection.arguments) {
      const advice = await adviseOnEtcdKeys(source, argument, null);
      if (advice !== null) printNotice(`doozer: ${advice}`);
    }
  }
  if (shown.length < all.length)
    printNotice(
      `doozer: these are the latest and the largest of ${all.length} changes; --json lists all`,
    );
  if (shown.some(isGuess))
    printNotice(
      'doozer: a guess joins the writes that one client sent without a pause; check its plan before you confirm',
    );
  const incomplete = shown.find((change) => mayPredate(change, after));
  if (incomplete !== undefined)
    printNotice(
      `doozer: warning: change ${formatChangeName(incomplete)} may have begun before the history`,
    );
  if (getCompleteAfter() > after) printNotice(`doozer: ${describeGaps(getCompleteAfter())}`);
  const gaps = [...busyGaps.values()].filter(
    (gap) => selectsGap(selection, gap) && !selection.isProtected(gap.path),
  );
  if (gaps.length > 0) printNotice(`doozer: ${describeBusyGaps(gaps)}`);
  const partialIds = new Set<string | null>(missingWrites.map(({ changeId }) => changeId));
  const partial = shown.filter(({ id }) => partialIds.has(id)).map(formatChangeName);
  if (partial.length > 0)
    printNotice(
      `doozer: warning: the history has only a part of these changes: ${formatPaths(partial)}`,
    );
  if (after > 0)
    printNotice(
      `doozer: the history starts after revision ${after}; --to can read earlier states from the backup`,
    );

  const namespaces = options.kubernetesNamespace;
  for (const name of namespaces) await adviseOnNamespace(context, source, name);
  if (all.length === 0 || namespaces.length > 0) return;
  const formatUndo = (...words: string[]): string =>
    formatDoozerCommand(context, 'undo', ...selection.words, ...words);
  printNotice(`doozer: --last undoes your last command: ${formatUndo('--last')}`);
  printNotice(`doozer: to undo one, run: ${formatUndo('--change', 'CHANGE')}`);
}

/** Kubernetes marks objects before it deletes them, so undoing only the deletions would not last. */
async function adviseOnNamespace(
  context: CommandContext,
  source: Client,
  name: string,
): Promise<void> {
  const { changes } = await readHistory(source, namespacePath(name), null, true, {
    allowsGaps: true,
  });
  const revision = await findRevisionBeforeDeletion(changes);
  const to = revision === null ? 'TIME' : `doozer:${revision}`;
  const goal = revision === null ? 'an earlier state' : 'its state before it was deleted';
  const command = formatDoozerCommand(context, 'undo', '--kubernetes-namespace', name, '--to', to);
  context.printNotice(`doozer: to return ${name} to ${goal}, run: ${command}`);
}

/** Selects the latest changes, those that a counter or a queue would push out, and the largest. */
function selectNotable(all: readonly LoggedChange[]): LoggedChange[] {
  const largest = (count: (change: LoggedChange) => number): LoggedChange[] =>
    all.filter((change) => count(change) > 1).sort((a, b) => count(a) - count(b));
  const lists = [
    all,
    withoutRepeats(all.filter(({ id }) => id !== null)),
    withoutRepeats(all.filter(({ id }) => id === null)),
    largest(({ writtenCount }) => writtenCount),
    largest(({ deletedCount }) => deletedCount),
  ];
  const notable = new Set(lists.flatMap((list) => list.slice(-shownCount)));
  return all.filter((change) => notable.has(change));
}

/** Keeps the latest change of each place, and only a few of each directory. */
function withoutRepeats(changes: readonly LoggedChange[]): LoggedChange[] {
  const placesByDirectory = new Map<string, Set<string>>();
  const kept = changes.toReversed().filter((change) => {
    const place = formatPlace(change, countFiles(change));
    const places = placesByDirectory.get(toDirectory(place)) ?? new Set();
    if (places.has(place) || places.size === shownPerDirectoryMax) return false;
    placesByDirectory.set(toDirectory(place), places.add(place));
    return true;
  });
  return kept.reverse();
}

/**
 * A change that both writes and deletes has another line first, whose range selects only its deletions.
 * That line has `deleted: 0`, so that the values of `deleted` add up.
 */
function toJsonLines(change: LoggedChange): string {
  const { deletedCount, deletions, writtenCount } = change;
  const toFields = (span: Span, event: string, fileCount: number) => ({
    change: formatRange(span),
    event,
    files: fileCount,
    path: formatPlace(span, fileCount),
    ...writtenByField(span.first.by),
    id: formatChangeName(change),
    // Unlike in the table, a single transaction counts too.
    guess: change.id === null,
    deleted: deletedCount,
    client: change.client,
    command: change.action || null,
    undoes: formatUndoneName(change),
    undone: change.undone,
    message: change.message || null,
  });
  const line = jsonLine(toFields(change, writtenCount === 0 ? 'del' : 'set', countFiles(change)));
  if (writtenCount === 0 || deletions === null) return line;
  return jsonLine({ ...toFields(deletions, 'del', deletedCount), deleted: 0, part: true }) + line;
}
