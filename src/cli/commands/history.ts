import type { Event } from '../../client/index.ts';
import { formatOfDocument, outlineDifferences } from '../../core/documents/index.ts';
import { formatTimestamp } from '../../protocol/native/index.ts';
import { checkPathArgument } from '../arguments/path-argument.ts';
import { readVersionNotes, type VersionNote } from '../config/history.ts';
import { isClusterPath } from '../files/listing.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import { formatElapsed, formatTable } from '../operators/table.ts';
import { CliError, status } from '../output/cli-error.ts';
import { formatAuthor, recordJson } from '../output/records.ts';
import {
  findOldestRevision,
  findTimeOfRevision,
  readChangesBefore,
  watchFromOldest,
} from '../retained-history.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { parseTimeOption } from '../times/time-option.ts';
import { printPastFiles } from './history-at.ts';

type Context = CommandContext<HistoryOptions>;

type HistoryOptions = {
  readonly at?: string;
  readonly by: readonly string[];
  readonly since?: string;
};

export const history: Action<HistoryOptions> = async (context, [given = '']) => {
  const { connect, isJson, printNotice, print } = context;
  const path = checkPathArgument(given);
  const { at } = context.options;
  if (at !== undefined) return printPastFiles(context, path, at);
  const createFilter = parseFilterOptions(context);
  const matchesFilter = createFilter();
  const client = await connect();
  const to = await client.revision();
  const range = { from: to === 0 ? 1 : await findOldestRevision(client), to };
  const isGlob = /[*?]/.test(path);
  const root = path.replace(/\/+$/, '');
  const glob = isGlob ? path : `${root || '/'}**`;
  const matchesPath = (event: Pick<Event, 'kind' | 'path'>): boolean =>
    event.kind !== 'nop' && (isGlob || event.path === root || event.path.startsWith(`${root}/`));
  // In a pipe, the author is always the last column.
  const hasNotes = isJson || context.terminal.isOutputTty === true;
  const isDocument = !isGlob && formatOfDocument(root) !== null;
  const describe = hasNotes && isDocument ? await readVersionNotes(client, root) : null;
  const rows: string[][] = [];
  let count = 0;
  const deletedPaths = new Set<string>();
  for await (const event of watchFromOldest(client, glob, range, describe !== null)) {
    if (!matchesPath(event) || !matchesFilter(event)) continue;
    count++;
    // The cluster itself deletes only files with a lease, which must not be restored.
    if (event.kind === 'delete' && event.by) deletedPaths.add(event.path);
    else deletedPaths.delete(event.path);
    const note = (await describe?.(event)) ?? null;
    if (isJson) await print('', { ...recordJson(event), ...(note && toNoteFields(note)) });
    else rows.push([...toRow(event), ...(note === null ? [] : [formatNote(note)])]);
  }
  if (!isJson) await print(formatTable(rows), null);
  const { from } = range;
  let olderCount = 0;
  if (from > 1) {
    const matchesOlder = createFilter();
    for await (const change of readChangesBefore(client, glob, from))
      if (matchesPath(change) && matchesOlder(change)) olderCount++;
  }
  if (count + olderCount === 0)
    printNotice(`doozer: no matching changes to ${path} in the retained history`);
  if (count + olderCount === 0) await warnIfEtcdKey(context, path);
  if (deletedPaths.size > 0 && !isClusterPath(path))
    printNotice(
      `doozer: to list the deletions that can be undone, run: ${formatDoozerCommand(context, 'undo', path)}`,
    );
  if (from > 1) {
    const sinceMs = await findTimeOfRevision(client, from, to);
    const when =
      sinceMs === null
        ? ''
        : `: ${formatElapsed(Date.now() - sinceMs)} ago, at ${formatTimestamp(sinceMs)}`;
    printNotice(`doozer: the retained history starts at revision ${from}${when}`);
  }
  if (olderCount > 0)
    printNotice(
      `doozer: ${olderCount} earlier ${olderCount === 1 ? 'change is' : 'changes are'} retained only for an undo, without those of counters and files with a lease, or most of busy files; see: ${formatDoozerCommand(context, 'undo', path)}`,
    );
  return status.done;
};

/** Reads --by and --since. The result creates a filter for one series of changes, oldest first. */
function parseFilterOptions({
  options,
  printNotice,
}: Context): () => (event: Pick<Event, 'by'>) => boolean {
  const { by: names, since } = options;
  const sinceMs = since === undefined ? 0 : parseSince(since, printNotice);
  return () => {
    // The cluster's own changes have no timestamp, so they count as being as recent as the change
    // before them.
    let isRecent = since === undefined;
    return ({ by }) => {
      isRecent ||= (by?.time ?? 0) >= sinceMs;
      return (
        isRecent &&
        (names.length === 0 ||
          names.some((candidate) => candidate === by?.name || candidate === by?.address))
      );
    };
  };
}

const parseSince = (text: string, printNotice: (line: string) => void): number =>
  parseTimeOption(text, {
    flag: '--since',
    expected: 'a valid time',
    report: (line) => printNotice(`doozer: ${line}`),
    createError: (reason) => new CliError(`Error: ${reason}`),
  });

const formatNote = ({ differences, message }: VersionNote): string =>
  [differences && outlineDifferences(differences), message && JSON.stringify(message)]
    .filter(Boolean)
    .join(' ');

const toNoteFields = ({ differences, message }: VersionNote) => ({
  settings: differences?.map(({ setting }) => setting) ?? null,
  message: message || null,
});

const toRow = ({ body, by, kind, path, revision }: Event): string[] => [
  by ? formatTimestamp(by.time) : '-',
  String(revision),
  kind === 'set' ? `written, ${body.length} bytes` : 'deleted',
  path,
  formatAuthor(by),
];
