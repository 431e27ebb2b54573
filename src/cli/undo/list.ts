// `doozer undo` without a target: lists the recent changes to choose from.
import type { Client } from '../../client/index.ts';
import { formatTimestamp, writtenByField } from '../../protocol/native/index.ts';
import { allGiven } from '../arguments/flags.ts';
import { formatFileCount } from '../files/listing.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import { formatTable } from '../operators/table.ts';
import { jsonLine } from '../output/output.ts';
import { formatAuthor } from '../output/records.ts';
import { readHistory } from '../retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { type BulkChange, groupBulkChanges } from './bulk-changes.ts';
import { findRevisionBeforeDeletion, namespacePath } from './kubernetes.ts';
import type { Selection } from './selection.ts';

/** The list has this many of the latest changes, of the largest writes, and of the largest deletions. */
const shownCount = 8;

export async function listBulkChanges(
  context: CommandContext,
  source: Client,
  selection: Selection,
): Promise<void> {
  const { flags, isJson, printNotice, terminal } = context;
  const { after, changes } = await readHistory(source, selection.enclosingGlob, null, false);
  const all = await groupBulkChanges(changes, selection.matches);
  const shown = isJson ? all : selectNotable(all);
  if (isJson) await terminal.write(all.map(toJsonLine).join(''));
  else if (all.length > 0)
    await terminal.write(
      formatTable([['CHANGE', 'TIME', 'WHAT', 'WHERE', 'BY'], ...shown.map(toRow)]),
    );
  if (all.length === 0) printNotice('doozer: the history has no changes to these files');
  if (shown.length < all.length)
    printNotice(
      `doozer: these are the latest and the largest of ${all.length} changes; --json lists all`,
    );
  if (all[0]?.first.revision === after + 1 && after > 0)
    printNotice(
      `doozer: warning: change ${formatRange(all[0])} is the oldest in the history, so it may have begun earlier`,
    );
  if (after > 0)
    printNotice(
      `doozer: the history starts after revision ${after}; --to can read earlier states from the backup`,
    );

  const namespaces = allGiven(flags, 'kubernetes-namespace');
  for (const name of namespaces) await adviseOnNamespace(context, source, name);
  if (all.length === 0 || namespaces.length > 0) return;
  printNotice(
    `doozer: to undo one, run: ${formatDoozerCommand(context, 'undo', ...selection.words, '--change', 'CHANGE')}`,
  );
}

/** Kubernetes marks objects before it deletes them, so undoing only the deletions would not last. */
async function adviseOnNamespace(
  context: CommandContext,
  source: Client,
  name: string,
): Promise<void> {
  const { changes } = await readHistory(source, namespacePath(name), null, true);
  const revision = await findRevisionBeforeDeletion(changes);
  const to = revision === null ? 'TIME' : `doozer:${revision}`;
  const goal = revision === null ? 'an earlier state' : 'its state before it was deleted';
  const command = formatDoozerCommand(context, 'undo', '--kubernetes-namespace', name, '--to', to);
  context.printNotice(`doozer: to return ${name} to ${goal}, run: ${command}`);
}

function selectNotable(all: readonly BulkChange[]): BulkChange[] {
  const bySize = all
    .filter(({ fileCount }) => fileCount > 1)
    .sort((a, b) => a.fileCount - b.fileCount);
  const lists = [
    all,
    ...['set', 'delete'].map((kind) => bySize.filter(({ first }) => first.kind === kind)),
  ];
  const notable = new Set(lists.flatMap((list) => list.slice(-shownCount)));
  return all.filter((change) => notable.has(change));
}

const formatRange = ({ first, last }: BulkChange): string =>
  first === last ? `${first.revision}` : `${first.revision}-${last.revision}`;

const formatPlace = ({ fileCount, pathPrefix }: BulkChange): string =>
  fileCount === 1 ? pathPrefix : pathPrefix.slice(0, pathPrefix.lastIndexOf('/') + 1);

const verbs = { set: 'wrote', delete: 'deleted' } as const;

function toRow(change: BulkChange): string[] {
  const { by, kind } = change.first;
  const what = `${verbs[kind]} ${formatFileCount(change.fileCount)}`;
  return [
    formatRange(change),
    by ? formatTimestamp(by.time) : '-',
    what,
    formatPlace(change),
    formatAuthor(by),
  ];
}

const toJsonLine = (change: BulkChange): string =>
  jsonLine({
    change: formatRange(change),
    event: change.first.kind === 'set' ? 'set' : 'del',
    files: change.fileCount,
    path: formatPlace(change),
    ...writtenByField(change.first.by),
  });
