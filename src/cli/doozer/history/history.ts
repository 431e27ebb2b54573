import { expiryAuthorName, limits, type Revision } from '../../../base/index.ts';
import type { Client, Event } from '../../../client/index.ts';
import { formatOfDocument, outlineDifferences } from '../../../core/documents/index.ts';
import { locateQueueFile, toDirectoryGap } from '../../../core/paths/index.ts';
import {
  describeGaps,
  formatPaths,
  isInUnnamedQueue,
  isNamedWrite,
  isOmittedQueueWrite,
} from '../../../core/undo/index.ts';
import { isClusterPath } from '../../../operations/files/listing.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { findWrittenBodies, readOlderChanges } from '../../../operations/history/older-changes.ts';
import {
  findOldestRevision,
  findTimeOfRevision,
  readHistory,
  watchFromOldest,
} from '../../../operations/history/retained-history.ts';
import { readVersionNotes, type VersionNote } from '../../../operations/history/version-notes.ts';
import { describeBusyGaps } from '../../../operations/undo/busy-files.ts';
import { formatTimestamp, type PastChange } from '../../../protocol/native/index.ts';
import { checkPathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatAuthor, recordJson } from '../../kit/output/records.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { parseTimeOption } from '../../kit/times/time-option.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { printPastFiles } from './history-at.ts';

type Context = CommandContext<HistoryOptions>;

type HistoryOptions = {
  readonly at?: string;
  readonly by: readonly string[];
  readonly since?: string;
  readonly backup?: string;
  readonly backupKey?: string;
};

/** `body` is `null` if the history no longer has the written value. */
type ListedChange = Pick<Event, 'by' | 'kind' | 'path' | 'previous' | 'revision'> & {
  readonly body: Uint8Array | null;
};

export const history: Action<HistoryOptions> = async (context, [given = '']) => {
  const path = checkPathArgument(given);
  const { at } = context.options;
  if (at !== undefined) return printPastFiles(context, path, at);
  const createFilter = parseFilterOptions(context);
  const client = await context.connect();
  const list = (source: Client) => listChanges(context, source, path, createFilter);
  // A node that has joined recently lacks changes that `doozer undo` finds on the others.
  const isWhole = (await client.revision()) === 0 || (await findOldestRevision(client)) === 1;
  await (isWhole ? list(client) : withLongestHistory(context, toGlob(path), list));
  return status.done;
};

const isGlob = (path: string): boolean => /[*?]/.test(path);
/** The result may match more than `path`. */
const toGlob = (path: string): string =>
  isGlob(path) ? path : `${path.replace(/\/+$/, '').slice(0, limits.pathBytesMax - 2) || '/'}**`;

async function listChanges(
  context: Context,
  client: Client,
  path: string,
  createFilter: ReturnType<typeof parseFilterOptions>,
): Promise<void> {
  const { isJson, printNotice, terminal } = context;
  const to = await client.revision();
  const range = { from: to === 0 ? 1 : await findOldestRevision(client), to };
  const [root, glob] = [path.replace(/\/+$/, ''), toGlob(path)];
  const matchesPath = (own: string): boolean =>
    isGlob(path) || own === root || own.startsWith(`${root}/`);
  // In a pipe, the author is always the last column.
  const hasNotes =
    (isJson || terminal.isOutputTty === true) && !isGlob(path) && formatOfDocument(root) !== null;
  const describe = hasNotes ? await readVersionNotes(client, root) : null;
  const format = async (change: ListedChange): Promise<Line> => {
    const note = (await describe?.(change)) ?? null;
    // The cluster itself deletes only files with a lease, which must not be restored.
    const isUndoableDeletion =
      change.kind === 'delete' && Boolean(change.by) && !isExpired(change.by);
    return {
      path: change.path,
      isUndoableDeletion,
      cells: isJson ? [toJsonLine(change, note)] : toRow(change, note),
    };
  };

  // The complete part comes first, because its start moves on while the older part is read.
  const watched: (Line | OwnDeletion)[] = [];
  const matchesRecent = createFilter();
  const given = path.replace(/[*?].*/, '');
  const omittedQueues = new Set<string>();
  let namedRevisions: ReadonlySet<number> | undefined;
  for await (const event of watchFromOldest(client, glob, range, hasNotes)) {
    if (event.kind === 'nop' || !matchesPath(event.path)) continue;
    const isMatch = matchesRecent(event);
    if (isInUnnamedQueue(event.path, given)) {
      namedRevisions ??= await readNamedQueueWrites(client, glob);
      if (!namedRevisions.has(event.revision)) {
        omittedQueues.add(locateQueueFile(event.path)?.queue ?? '');
        continue;
      }
    }
    if (event.kind === 'delete' && !event.by) watched.push({ event, isMatch });
    else if (isMatch) watched.push(await format(event));
  }
  const expiries = watched.some((item) => 'event' in item)
    ? await readExpiries(client, glob)
    : null;
  const recent: Line[] = [];
  for (const item of watched) {
    if (!('event' in item)) recent.push(item);
    else {
      const by = expiries?.get(item.event.revision) ?? null;
      if (by ? createFilter()({ by }) : item.isMatch)
        recent.push(await format({ ...item.event, by }));
    }
  }
  const matchesOlder = createFilter();
  const isSelected = (change: PastChange): boolean =>
    matchesPath(change.path) && matchesOlder(change) && !isOmittedQueueWrite(change, given);
  const older =
    range.from === 1
      ? null
      : await readOlderChanges(
          client,
          glob,
          { end: range.from, includesBodies: hasNotes },
          isSelected,
        );
  const bodies = await findWrittenBodies(client, glob, older?.changes ?? []);
  const earlier: Line[] = [];
  for (const change of older?.changes ?? []) {
    const body = bodies.get(change.revision) ?? null;
    earlier.push(
      await format({
        ...change,
        revision: change.revision as Revision,
        body,
        previous: change.previous?.body ?? null,
      }),
    );
  }

  const lines = [...earlier, ...recent];
  if (isJson) for (const { cells } of lines) await terminal.write(cells.join(''));
  else await context.print(formatTable(lines.map(({ cells }) => cells)), null);
  if (lines.length === 0) {
    printNotice(`doozer: no matching changes to ${path} in the retained history`);
    await warnIfEtcdKey(context, path);
  }
  if (omittedQueues.size > 0)
    printNotice(
      `doozer: this omits the work of queues; to see it, give a queue's path: ${formatPaths([...omittedQueues])}`,
    );
  const lastLines = new Map(lines.map((line) => [line.path, line]));
  if ([...lastLines.values()].some((line) => line.isUndoableDeletion) && !isClusterPath(path))
    printNotice(
      `doozer: to list the deletions that can be undone, run: ${formatDoozerCommand(context, 'undo', path)}`,
    );
  if (range.from === 1) return;
  const when = formatSince(await findTimeOfRevision(client, range.from, to));
  if (older === null)
    return printNotice(`doozer: the retained history starts at revision ${range.from}${when}`);
  printNotice(
    `doozer: the retained history starts at revision ${older.after + 1}, and is complete from revision ${range.from}${when}`,
  );
  printNotice(`doozer: ${describeGaps(range.from - 1)}`);
  const gaps = older.busyGaps.filter(
    (gap) => matchesPath(gap.path) || gap.path === toDirectoryGap(root),
  );
  if (gaps.length > 0) printNotice(`doozer: ${describeBusyGaps(gaps)}`);
}

type Line = {
  readonly path: string;
  readonly isUndoableDeletion: boolean;
  readonly cells: string[];
};

/** A deletion by the cluster. Only `Admin.history` knows whether it is an expiry, and its time. */
type OwnDeletion = { readonly event: ListedChange; readonly isMatch: boolean };

const isExpired = (by: Event['by']): boolean => by?.name === expiryAuthorName;

async function readExpiries(client: Client, glob: string): Promise<Map<number, Event['by']>> {
  const authorByRevision = new Map<number, Event['by']>();
  for await (const change of (await readHistory(client, glob, null, false)).changes)
    if (isExpired(change.by)) authorByRevision.set(change.revision, change.by);
  return authorByRevision;
}

/** A watch does not say which change a write belongs to. */
async function readNamedQueueWrites(client: Client, glob: string): Promise<Set<number>> {
  const revisions = new Set<number>();
  const { changes } = await readHistory(client, glob, null, false, { allowsGaps: true });
  for await (const change of changes)
    if (isNamedWrite(change) && locateQueueFile(change.path) !== null)
      revisions.add(change.revision);
  return revisions;
}

const formatSince = (ms: number | null): string =>
  ms === null ? '' : `: ${formatElapsed(Date.now() - ms)} ago, at ${formatTimestamp(ms)}`;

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

const toJsonLine = (change: ListedChange, note: VersionNote | null): string =>
  jsonLine({
    ...recordJson(change),
    ...(isExpired(change.by) && { expired: true }),
    ...(note && toNoteFields(note)),
  });

function toRow(
  { body, by, kind, path, revision }: ListedChange,
  note: VersionNote | null,
): string[] {
  const size = body === null ? '' : `, ${body.length} bytes`;
  return [
    by ? formatTimestamp(by.time) : '-',
    String(revision),
    kind === 'set' ? `written${size}` : isExpired(by) ? 'expired' : 'deleted',
    path,
    formatAuthor(isExpired(by) ? null : by),
    ...(note === null ? [] : [formatNote(note)]),
  ];
}
