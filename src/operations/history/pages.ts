// Reads the history of a path backwards, a page at a time.
import { limits, must } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { isAtOrBelow, type Path } from '../../core/paths/index.ts';
import {
  isByMove,
  isOmittedQueueWrite,
  isOperatorWrite,
  isUndoable,
} from '../../core/undo/index.ts';
import type { PastChange } from '../../protocol/native/index.ts';
import { ignoreErrors, OperationError } from '../errors.ts';
import { isClusterPath } from '../files/listing.ts';
import { findWrittenBodies } from './older-changes.ts';

export type HistoryEntry = {
  readonly revision: number;
  readonly path: string;
  readonly kind: 'created' | 'changed' | 'deleted';
  /** `null` if the author is unknown or is the cluster itself. */
  readonly by: { readonly name: string; readonly address: string; readonly timeMs: number } | null;
  /** True if the file was attached to a lease before this change. */
  readonly wasLeased: boolean;
  /** True for a file with a lease, and for one with a TTL unless an operator made the change. */
  readonly isExpiring: boolean;
  /** The new path, if `doozer mv` or a rename deleted the file, and the caller may read that path. */
  readonly movedTo?: string | undefined;
};

/** The changes in the revisions `from` to `to`, latest first. */
export type HistoryPage = {
  readonly entries: readonly HistoryEntry[];
  readonly from: number;
  readonly to: number;
  /** True if this node retains nothing before `from`. */
  readonly isOldest: boolean;
  /** Up to this revision, the page omits counters and files with a lease. 0 if it omits nothing. */
  readonly gapsThrough: number;
};

export type RevisionRange = { readonly min: number; readonly max: number };

/** Each further window of revisions is this many times as wide as the one before. */
const windowGrowth = 8;

export const toPrefixGlob = (path: string): string => `${path.slice(0, limits.pathBytesMax - 2)}**`;

/**
 * Visits the retained writes in a range until `visit` returns false. Returns the revision from which on it
 * skipped only what the gaps omit, and the end of those gaps.
 */
export async function visitWrites(
  { admin }: Client,
  glob: string,
  { max, min }: RevisionRange,
  visit: (record: PastChange) => boolean,
  allowsBusyGaps = false,
): Promise<{ from: number; gapsThrough: number }> {
  const found = { from: min, gapsThrough: 0 };
  const query = { glob, includesBodies: false, allowsGaps: true, allowsBusyGaps };
  for (let after = min - 1; after < max;) {
    const page =
      (await admin
        .history({ ...query, unit: 'revision', after })
        .catch(ignoreErrors('ERR_COMPACTED'))) ??
      (await admin.history({ ...query, unit: 'oldest', after: 0 }));
    if (page.after > after) found.from = Math.min(page.after, max) + 1;
    if (page.completeAfter > page.after) found.gapsThrough = Math.min(page.completeAfter, max);
    for (const record of page.changes)
      if (record.revision > max || (record.revision > after && !visit(record))) return found;
    after = Math.max(page.through, after + 1);
  }
  return found;
}

/**
 * Returns the latest `count` changes at or below `path` within a range. History can only be read forwards,
 * so this reads one window after another, starting with the latest.
 */
export async function readLatestChanges(
  client: Client,
  path: Path,
  range: Partial<RevisionRange>,
  count: number,
  isSelected: (record: PastChange) => boolean = () => true,
): Promise<HistoryPage> {
  // The members' heartbeats under /ctl would crowd out everything else in the root's history.
  const isShown = ({ kind, path: own, previous, source }: PastChange): boolean =>
    (kind === 'set' || previous !== null) &&
    !isOmittedQueueWrite({ path: own, source }, path) &&
    isAtOrBelow(own as Path, path) &&
    (isClusterPath(path) || !isClusterPath(own));
  const { min = 1, max = Number.POSITIVE_INFINITY } = range;
  const to = Math.min(max, await client.revision());
  const found: PastChange[] = [];
  let from = to + 1;
  let isOldest = to === 0;
  let gapsThrough = 0;
  for (let width = windowGrowth * count; from > min && !isOldest; width *= windowGrowth) {
    const start = Math.max(min, from - width);
    const records: PastChange[] = [];
    const collect = (record: PastChange): boolean => {
      // One entry beyond a page shows that there are more.
      if (isShown(record) && isSelected(record) && records.push(record) > count + 1)
        records.shift();
      return true;
    };
    const read = await visitWrites(
      client,
      toPrefixGlob(path),
      { min: start, max: from - 1 },
      collect,
      true,
    );
    found.push(...records.filter(({ revision }) => revision >= read.from).reverse());
    isOldest = read.from > start || start === 1;
    from = read.from;
    gapsThrough = Math.max(gapsThrough, read.gapsThrough);
    if (found.length <= count) continue;
    found.length = count;
    from = must(found.at(-1), 'a full page must have entries').revision;
    isOldest = false;
    break;
  }
  const targets = await findMoveTargets(client, found);
  const entries = found.map((record) => toEntry(record, targets.get(record.revision)));
  return { entries, from, to, isOldest, gapsThrough: gapsThrough < from ? 0 : gapsThrough };
}

/** Returns the new path for the revision of each deletion that belongs to a move. `records` are latest first. */
async function findMoveTargets(
  client: Client,
  records: readonly PastChange[],
): Promise<Map<number, string>> {
  const pathByRevision = new Map<number, string>();
  const moved = records.filter(({ kind, source }) => kind === 'delete' && isByMove(source));
  for (const [tag, deletions] of Map.groupBy(moved, ({ source }) => source?.tag)) {
    const revisions = new Set(deletions.map(({ revision }) => revision));
    const range = { min: Math.min(...revisions) - 1, max: Math.max(...revisions) - 1 };
    const visit = ({ kind, path, revision, source }: PastChange): boolean => {
      if (kind === 'set' && source?.tag === tag && revisions.has(revision + 1))
        pathByRevision.set(revision + 1, path);
      return true;
    };
    await visitWrites(client, '/**', range, visit, true).catch(ignoreErrors('ERR_ACCESS_DENIED'));
  }
  return pathByRevision;
}

function toEntry(record: PastChange, movedTo: string | undefined): HistoryEntry {
  const { by, kind, path, previous, revision } = record;
  return {
    revision,
    path,
    kind: kind === 'delete' ? 'deleted' : previous === null ? 'created' : 'changed',
    by: by && { name: by.name, address: by.address, timeMs: by.time },
    wasLeased: previous?.isLeased === true,
    isExpiring: !isUndoable(record),
    movedTo,
  };
}

/** The expiry of the version that a change replaced. */
export type ReplacedExpiry = {
  readonly expiry: number;
  readonly hasPassed: boolean;
  readonly isByOperator: boolean;
};

/** Returns `null` unless the change at `revision` replaced or deleted a file with a TTL. */
export async function readReplacedExpiry(
  client: Client,
  path: string,
  revision: number,
): Promise<ReplacedExpiry | null> {
  const { changes, passedExpiry = 0 } = await readChangesFrom(client, path, revision, false);
  const expiry = changes[0].previous?.expiry ?? 0;
  if (expiry === 0) return null;
  return { expiry, hasPassed: expiry <= passedExpiry, isByOperator: isOperatorWrite(changes[0]) };
}

const goneError = (revision: number): OperationError =>
  new OperationError(`Revision ${revision} is not in this node's history`);

/** Returns the page that starts with a file's change at `revision`. @throws OperationError */
async function readChangesFrom(
  client: Client,
  path: string,
  revision: number,
  includesBodies: boolean,
) {
  const query = {
    glob: path,
    unit: 'revision',
    after: revision - 1,
    includesBodies,
    allowsGaps: true,
    allowsBusyGaps: true,
  } as const;
  const page = await client.admin.history(query).catch(ignoreErrors('ERR_COMPACTED'));
  const [change, next] = page?.changes ?? [];
  if (change?.revision !== revision) throw goneError(revision);
  return { changes: [change, next] as const, passedExpiry: page?.passedExpiry };
}

/**
 * Returns the values of a file before and after its change at `revision`. Each is `null` if there was no file.
 *
 * @throws OperationError if the history no longer has them.
 */
export async function readVersions(
  client: Client,
  path: string,
  revision: number,
): Promise<{ readonly before: Uint8Array | null; readonly after: Uint8Array | null }> {
  const [change, next] = (await readChangesFrom(client, path, revision, true)).changes;
  const before = change.previous?.body ?? null;
  if (change.kind === 'delete') return { before, after: null };
  if (next?.previous?.revision === revision) return { before, after: next.previous.body };
  const event = await findEvent(client, path, revision).catch(ignoreErrors('ERR_COMPACTED'));
  const after = event?.body ?? (await findWrittenBodies(client, path, [change])).get(revision);
  if (after === undefined) throw goneError(revision);
  return { before, after };
}

async function findEvent(client: Client, path: string, revision: number) {
  for await (const event of client.watch(path, { from: revision, to: revision })) return event;
  return undefined;
}
