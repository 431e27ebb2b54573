// `history --at`: reconstructs past files from the changes since then, or else reads the backup.

import { ClusterError } from '../../../base/index.ts';
import { type Client, type Event, oldestRevision, type WalkedFile } from '../../../client/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import {
  findOldestRevision,
  findRevisionAtTime,
  readHistory,
} from '../../../operations/history/retained-history.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { bytesField, jsonLine } from '../../kit/output/output.ts';
import {
  type PastPoint,
  parsePoint,
  rejectAmbiguousRevision,
  withUnixTimeHint,
} from '../../kit/times/restore-point.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import type { BackupContext } from '../undo/from-backup.ts';
import {
  type PastFile,
  type PastState,
  readStateAcrossGaps,
  readStateFromBackup,
  sortFiles,
} from './older-states.ts';

/** Stands for a lease or an expiry whose id the history no longer has. */
const unknownLease = -1;

type RevisionRange = { readonly from: number; readonly to: number };

/**
 * Prints the file at `path`, or the paths that match it as a glob. With --json, prints whole files
 * for `backup put`.
 */
export async function printPastFiles(
  context: BackupContext,
  path: string,
  when: string,
): Promise<number> {
  const { isJson, printNotice, terminal } = context;
  const point = parseHistoryPoint(path, when, printNotice);
  const { files, revision } = await withUnixTimeHint(point, findPastState(context, path, point));
  const isGlob = /[*?]/.test(path);
  for (const [at, { body, lease }] of files) {
    if (isJson) await terminal.write(jsonLine({ path: at, lease, ...bytesField('body', body) }));
    else await terminal.write(isGlob ? `${at}\n` : body);
  }
  if (files.length > 0) return status.done;
  printNotice(`doozer: ${path} did not exist at revision ${revision}`);
  await warnIfEtcdKey(context, path);
  return status.not;
}

/** Tries the sources in the order of `doozer undo`. @throws ERR_COMPACTED with the reasons. */
async function findPastState(
  context: BackupContext,
  glob: string,
  point: PastPoint,
): Promise<PastState> {
  const own = await readPastFiles(await context.connect(), glob, point).catch(explainCompaction);
  if (typeof own !== 'string') return own;
  return withLongestHistory(context, glob, async (source) => {
    const complete = await readPastFiles(source, glob, point).catch(explainCompaction);
    if (typeof complete !== 'string') return complete;
    const backup = await readStateFromBackup(context, glob, point).catch(explainFailure);
    if (typeof backup !== 'string') return backup;
    const older = await readStateAcrossGaps(context, source, glob, point).catch(explainFailure);
    if (typeof older !== 'string') return older;
    throw new ClusterError(
      'ERR_COMPACTED',
      `${complete}; nor does the backup provide it: ${backup}`,
    );
  });
}

function explainFailure(error: unknown): string {
  if (error instanceof ClusterError) return error.message.replace('--to doozer:', '--at doozer:');
  throw error;
}

function explainCompaction(error: unknown): string {
  if (error instanceof ClusterError && error.code === 'ERR_COMPACTED') return error.message;
  throw error;
}

/** Returns the files that matched `glob` at a revision or time, sorted by path, and that revision. */
export async function readPastFiles(client: Client, glob: string, point: PastPoint) {
  // Fetch the first page now to pin the revision, which a busy cluster could otherwise compact
  // before the listing starts.
  const listing = client.walk(glob);
  const first = await listing.next();
  const to = listing.at ?? 0;
  async function* current(): AsyncGenerator<WalkedFile> {
    if (first.done !== true) yield first.value;
    yield* listing;
  }
  const known = { from: to === 0 ? 1 : await findOldestRevision(client), to };
  const revision = Math.min(await resolveRevision(client, glob, point, known), to);
  if (revision < known.from - 1) {
    throw new ClusterError(
      'ERR_COMPACTED',
      `Cannot read revision ${revision}: changes before revision ${known.from} have been compacted`,
    );
  }
  return { revision, files: await reconstructFiles(client, glob, revision, known, current()) };
}

async function resolveRevision(
  client: Client,
  glob: string,
  point: PastPoint,
  known: RevisionRange,
): Promise<number> {
  if (point.kind === 'time') return findRevisionAtTime(client, point.wallMs, known);
  // Any other revision in the future selects the current state.
  if (point.resemblesTime && point.revision > known.to)
    throw new CliError(`Error: the cluster has not reached revision ${point.revision}`);
  if (point.kind === 'revision') return point.revision;
  // The files stay the same until their next change, whose revision is more likely to be retained.
  for await (const { revision } of (await readHistory(client, glob, point, false)).changes)
    return revision - 1;
  return known.to;
}

/** Parses the value of --at. A time in the future selects the current state. */
export function parseHistoryPoint(
  path: string,
  text: string,
  printNotice: (line: string) => void,
): PastPoint {
  rejectAmbiguousRevision(path, text);
  const report = (line: string) => printNotice(`doozer: ${line}`);
  return parsePoint('--at', text, report, (reason) => new CliError(`Error: ${reason}`));
}

/**
 * Yields the changes in the range. A full history drops its oldest changes while they are being
 * read, which is an error only for those after `revision`.
 */
async function* watchRetained(
  client: Client,
  glob: string,
  revision: number,
  { from: first, to }: RevisionRange,
): AsyncGenerator<Event> {
  for (let from = first; from <= to;) {
    try {
      return yield* client.watch(glob, { from, to, previous: true });
    } catch (error) {
      const oldest = error instanceof ClusterError ? oldestRevision(error) : null;
      if (oldest === null || oldest <= from || oldest > revision + 1) throw error;
      from = oldest;
    }
  }
}

async function reconstructFiles(
  client: Client,
  path: string,
  revision: number,
  known: RevisionRange,
  current: AsyncIterable<WalkedFile>,
): Promise<PastState['files']> {
  const leases = new Map<string, number>();
  const files = new Map<string, PastFile | null>();
  const writtenEarlier = new Set<string>();
  for await (const event of watchRetained(client, path, revision, known)) {
    const { kind, lease, path: at, previous } = event;
    if (kind === 'nop') continue;
    if (event.revision <= revision) leases.set(at, kind === 'set' ? Number(lease ?? 0) : 0);
    // The first later change carries the value that the file had at `revision`.
    else if (!files.has(at)) {
      files.set(at, previous && { body: previous, lease: leases.get(at) ?? 0 });
      if (previous && !leases.has(at)) writtenEarlier.add(at);
    }
  }
  // An event omits the lease of the version that it replaces, whose own event may have been compacted.
  if (writtenEarlier.size > 0) {
    const { changes } = await readHistory(client, path, { kind: 'revision', revision }, false);
    for await (const { path: at, previous } of changes) {
      const file = writtenEarlier.delete(at) && files.get(at);
      if (file && previous?.isLeased) files.set(at, { ...file, lease: unknownLease });
      if (writtenEarlier.size === 0) break;
    }
  }
  for await (const { body, lease, path: at } of current) {
    if (!files.has(at)) files.set(at, { body, lease: Number(lease ?? 0) });
  }
  return sortFiles(files);
}
