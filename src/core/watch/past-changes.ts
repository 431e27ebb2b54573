// Pages through the changes after a point in the past. Those of etcd keys come from the etcd history
// where that reaches further back than the node's events, as it does after a very large deletion.
// A query that allows gaps reads the sparse events until it reaches one of those complete sources.
import {
  type ClusterError,
  estimatePurpose,
  expiryAuthorName,
  limits,
  must,
  noLease,
  toExpiry,
  toExpiryOrZero,
  toWriteSource,
  type WriteSource,
} from '../../base/index.ts';
import {
  etcdDirectory,
  etcdKeyToPath,
  type Glob,
  mayMatchDirectoryGap,
  type Path,
} from '../paths/index.ts';
import {
  type Authorship,
  bodyLength,
  type File,
  getExpiryTime,
  type Scan,
  StoredEvent,
  wasLeased,
} from '../tree/index.ts';
import type { BusyGap } from './busy-gaps.ts';
import type { History } from './history.ts';
import {
  ambiguousTimeError,
  type Dated,
  isAhead,
  type NamedChange,
  TimePlaces,
} from './time-places.ts';

export type PastChangesQuery = {
  readonly glob: Glob;
  /** The meaning of `after`, which `oldest` ignores. A time is in Unix milliseconds. */
  readonly unit: 'revision' | 'etcdRevision' | 'time' | 'oldest';
  readonly after: number;
  /** If given, the page ends at this revision at the latest. */
  readonly through?: number;
  /** If true, the scan may start where the history omits routine events. */
  readonly allowsGaps?: boolean | undefined;
  /** With `allowsGaps`, the scan may also start before a gap in a matching busy file. */
  readonly allowsBusyGaps?: boolean | undefined;
  readonly mayRead?: (path: Path) => boolean;
  /** The present, which must not precede the changes after a time. */
  readonly nowMs?: number | undefined;
};

export type PastEvent = Authorship & {
  readonly kind: 'set' | 'delete';
  readonly path: Path;
  readonly revision: number;
  readonly isLeased: boolean;
  /** The written file's `lease` if that is an expiry, or else 0. */
  readonly expiry: number;
  readonly source: WriteSource | undefined;
  /** The written file. As with the replaced one, use only its body. */
  readonly file: File | null;
  /** Use only the body of `file`. A snapshot of the etcd history omits its other fields. */
  readonly previous: {
    readonly file: File;
    readonly created: number;
    /** The revision that wrote this version, or 0 if it is unknown. */
    readonly revision: number;
    readonly isLeased: boolean;
    readonly expiry: number;
  } | null;
};

/** The matching changes with a revision in (`after`, `through`]. */
export type PastChangesPage = {
  readonly after: number;
  readonly through: number;
  /** No change after this revision is omitted. It exceeds `after` only with `allowsGaps`. */
  readonly completeAfter: number;
  readonly events: readonly PastEvent[];
  /** The expiries up to this one have passed. */
  readonly passedExpiry?: number;
  /** With `allowsBusyGaps`, the gaps in matching files after `after`, including those beyond this page. */
  readonly busyGaps?: readonly BusyGap[];
  /** With `allowsBusyGaps`, the markers of the changes with an id that have writes in those gaps. */
  readonly markers?: readonly PastEvent[];
  /** Set instead of the other fields if the query's time is ambiguous. */
  readonly refusal?: ClusterError;
};

/** The scan steps per unit of `Glob.matchCost`. */
const stepsPerMatchCost = 1 / 64;
/** How many changes are taken from the etcd history at a time. */
const etcdSliceLength = 128;

export function* scanPastChanges(
  history: History,
  query: PastChangesQuery,
): Scan<PastChangesPage | 'compacted' | 'future'> {
  const refusal = query.unit === 'time' ? yield* scanForAmbiguousTime(history, query) : null;
  if (refusal !== null) return { after: 0, through: 0, completeAfter: 0, events: [], refusal };
  const isEtcdOnly = query.glob.literalPrefix.startsWith(`${etcdDirectory}/`);
  const after = yield* scanStart(history, query, isEtcdOnly);
  if (typeof after === 'string') return after;
  if (after > history.current.revision) return 'future';
  if (after < findOldestStart(history, isEtcdOnly, query.allowsGaps)) return 'compacted';
  if (after >= findOldestStart(history, isEtcdOnly))
    return yield* scanPage(history, query, after, isEtcdOnly);

  // Gaps can both appear and expire during the scan.
  const { sparse } = history;
  const earlierGaps = sparse.listBusyGaps();
  const page = yield* scanPage(history, query, after, isEtcdOnly);
  const gaps = yield* scanMatchingGaps(new Set([...earlierGaps, ...sparse.listBusyGaps()]), query);
  const { completeAfter } = page;
  const busyGaps = gaps
    .filter(({ first, last }) => last > after && first <= completeAfter)
    .map(({ first, last, path }) => ({ path, first, last: Math.min(last, completeAfter) }));
  if (busyGaps.length === 0) return page;
  if (query.allowsBusyGaps) return { ...page, busyGaps };
  if (query.unit !== 'oldest') return 'compacted';
  const start = findGapsEnd(busyGaps);
  const events = page.events.filter(({ revision }) => revision > start);
  return { ...page, after: start, through: Math.max(start, page.through), events };
}

const findGapsEnd = (gaps: readonly BusyGap[]): number =>
  gaps.reduce((end, { last }) => Math.max(end, last), 0);

function* scanMatchingGaps(
  gaps: Iterable<BusyGap>,
  { glob, mayRead }: PastChangesQuery,
): Scan<BusyGap[]> {
  const matching: BusyGap[] = [];
  for (const gap of gaps) {
    const isMatch = glob.matches(gap.path) || mayMatchDirectoryGap(glob, gap.path);
    if (isMatch && mayRead?.(gap.path) !== false) matching.push(gap);
    yield 1 + glob.matchCost(gap.path) * stepsPerMatchCost;
  }
  return matching;
}

function* scanPage(
  history: History,
  query: PastChangesQuery,
  after: number,
  isEtcdOnly: boolean,
): Scan<PastChangesPage> {
  const { glob, mayRead } = query;
  const boundary = { completeAfter: findOldestStart(history, isEtcdOnly) };
  const changes = readChanges(history, after, isEtcdOnly, boundary);
  const last = Math.max(after, query.through ?? Number.POSITIVE_INFINITY);
  const events: PastEvent[] = [];
  const markers: PastEvent[] = [];
  const toPage = (through: number): PastChangesPage => ({
    after,
    through,
    ...boundary,
    events,
    passedExpiry: toExpiry(getExpiryTime(history.current)),
    ...(markers.length > 0 && { markers }),
  });
  let [steps, bytes] = [0, 0];
  for (;;) {
    const { done, value: event } = changes.next();
    if (done === true) return toPage(Math.min(event, last));
    const { kind, path, previous, revision } = event;
    if (revision > last) return toPage(last);
    const isVoid = kind === 'delete' && previous === null;
    // Of the sparse events, only markers are void.
    const isMarker = isVoid && query.allowsBusyGaps && revision <= boundary.completeAfter;
    if ((!isVoid || isMarker) && glob.matches(path) && mayRead?.(path) !== false) {
      (isMarker ? markers : events).push(event);
      bytes += path.length + bodyLength(previous?.file) + estimatePurpose(event.source?.purpose);
    }
    const cost = 1 + glob.matchCost(path) * stepsPerMatchCost;
    steps += cost;
    const isFull =
      events.length + markers.length >= limits.pageEntriesMax || bytes >= limits.batchBytesMax;
    if (isFull || steps >= limits.historyPageSteps) return toPage(revision);
    yield cost;
  }
}

/** Converts the query's starting point to a revision of the tree. */
function* scanStart(
  history: History,
  query: PastChangesQuery,
  isEtcdOnly: boolean,
): Scan<number | 'compacted' | 'future'> {
  const { after, allowsBusyGaps, allowsGaps, unit } = query;
  const { current, etcdTimeline } = history;
  const etcdRevision = current.etcd?.revision ?? 0;
  if (unit === 'revision') return after;
  if (unit === 'oldest') {
    const avoided = allowsGaps && !allowsBusyGaps ? history.sparse.listBusyGaps() : [];
    const gapsEnd = findGapsEnd(yield* scanMatchingGaps(avoided, query));
    const start = Math.max(gapsEnd, findOldestStart(history, isEtcdOnly, allowsGaps));
    return Math.min(start, findOldestStart(history, isEtcdOnly));
  }
  if (unit === 'etcdRevision')
    return after > etcdRevision ? 'future' : (etcdTimeline.at(after)?.treeRevision ?? 'compacted');

  const seconds = Math.floor(after / 1000);
  const start = yield* scanCompleteStart(history, seconds, isEtcdOnly);
  return start === 'compacted' && allowsGaps ? yield* scanSparseStart(history, seconds) : start;
}

/** Returns the refusal if the times in the history are out of order around the query's time. */
function* scanForAmbiguousTime(
  history: History,
  { after, mayRead, nowMs = 0 }: PastChangesQuery,
): Scan<ClusterError | null> {
  // A time means the start of its second.
  const targetMs = Math.floor(after / 1000) * 1000;
  const places = new TimePlaces<Dated & { readonly event?: PastEvent }>(targetMs - 1);
  const boundary = { completeAfter: findOldestStart(history, false) };
  const { revision: latest } = history.current;
  for (const event of readChanges(
    history,
    findOldestStart(history, false, true),
    false,
    boundary,
  )) {
    if (event.by !== null) places.add({ wallMs: event.wallSeconds * 1000, event });
    if (event.revision >= latest) break;
    yield 0.25;
  }
  if (nowMs >= targetMs) places.add({ wallMs: nowMs });
  const found = places.finish();
  if (found.length === 1) return null;
  const name = (event: PastEvent | undefined): NamedChange | null => {
    if (event === undefined) return null;
    const text = mayRead?.(event.path) === false ? 'a change' : `${event.kind} ${event.path}`;
    return { text, wallMs: event.wallSeconds * 1000 };
  };
  const candidates = found.map(({ after: next, before }) => ({
    revision: next?.event === undefined ? latest : next.event.revision - 1,
    before: name(before?.event),
    after: name(next?.event),
  }));
  return ambiguousTimeError(targetMs, candidates);
}

const isEarlier = (time: number, seconds: number): boolean => time > 0 && time < seconds;

/** Returns the revision that precedes the writes at or after `seconds`. */
function* scanCompleteStart(
  history: History,
  seconds: number,
  isEtcdOnly: boolean,
): Scan<number | 'compacted'> {
  const { current, etcdTimeline } = history;
  const events = yield* scanBackTo(seconds, current.revision, (revision) => {
    const event = history.eventAt(revision);
    return revision < 1 || typeof event === 'string' ? null : event;
  });
  const { startRevision, startSeconds } = history;
  const isCovered = events.isFound || startRevision === 0 || isEarlier(startSeconds, seconds);
  if (isCovered && events.revision >= startRevision) return events.revision;
  if (!isEtcdOnly) return 'compacted';
  const commits = yield* scanBackTo(seconds, current.etcd?.revision ?? 0, (revision) =>
    etcdTimeline.at(revision),
  );
  if (!commits.isFound && !isEarlier(etcdTimeline.startSeconds, seconds)) return 'compacted';
  return etcdTimeline.at(commits.revision)?.treeRevision ?? 'compacted';
}

/**
 * Returns the revision of the last sparse event before `seconds`. The omitted events after it may be
 * earlier or later than that time, so they must count as gaps.
 */
function* scanSparseStart(history: History, seconds: number): Scan<number | 'compacted'> {
  const { sparse } = history;
  const { isFound, revision: index } = yield* scanBackTo(seconds, sparse.endIndex - 1, (at) =>
    sparse.eventAt(at),
  );
  const isCovered =
    isFound || sparse.startRevision === 0 || isEarlier(sparse.startSeconds, seconds);
  if (!isCovered || index < sparse.firstIndex - 1) return 'compacted';
  const revision = sparse.eventAt(index)?.revision ?? sparse.startRevision;
  return revision < history.startRevision ? revision : 'compacted';
}

/**
 * Returns the revision that precedes the writes at or after `seconds`. `isFound` is false if the
 * records ended before an earlier write. The cluster's own changes have no time.
 */
function* scanBackTo(
  seconds: number,
  latest: number,
  recordAt: (revision: number) => Authorship | null,
): Scan<{ readonly revision: number; readonly isFound: boolean }> {
  let revision = latest;
  let isFound = false;
  for (let at = latest; ; at--) {
    const record = recordAt(at);
    if (record === null) return { revision, isFound };
    if (at % 64 === 0) yield 16;
    if (record.by === null) continue;
    isFound = record.wallSeconds < seconds;
    if (!isFound) revision = at - 1;
    // Each node stamps the writes that it receives, so the times are only roughly in order.
    if (isAhead(seconds * 1000, record.wallSeconds * 1000)) return { revision, isFound };
  }
}

/** Returns the oldest revision after which all changes are known, or with `allowsGaps` all but those in gaps. */
function findOldestStart(history: History, isEtcdOnly: boolean, allowsGaps = false): number {
  const { current, etcdTimeline } = history;
  const { startRevision } = allowsGaps ? history.sparse : history;
  if (!isEtcdOnly || current.etcd === null) return startRevision;
  const { lastMixedRevision, oldestRevision } = etcdTimeline;
  const oldest = Math.max(oldestRevision, lastMixedRevision, current.etcd.compactRevision - 1);
  return Math.min(startRevision, etcdTimeline.at(oldest)?.treeRevision ?? startRevision);
}

/** Yields consecutive changes, and returns the revision through which they are complete. */
type ChangeReader = Generator<PastEvent, number>;

/**
 * Reads the sparse events as far as necessary, and then a complete source. The start of that source moves
 * on a busy node, so this updates `boundary`. A page that ended there would never catch up with it.
 */
function* readChanges(
  history: History,
  after: number,
  isEtcdOnly: boolean,
  boundary: { completeAfter: number },
): ChangeReader {
  const { sparse } = history;
  let through = after;
  for (let index = sparse.findFirstAfter(after); through < boundary.completeAfter; index++) {
    const next = sparse.at(index);
    if (next === null || next.event.revision > boundary.completeAfter) {
      through = boundary.completeAfter;
      break;
    }
    through = next.event.revision;
    yield toPastEvent(next.event, next.source);
    if (sparse !== history.sparse || through < sparse.startRevision) return through;
    boundary.completeAfter = Math.max(boundary.completeAfter, findOldestStart(history, isEtcdOnly));
  }
  const read = through >= history.startRevision ? readEvents : readEtcdChanges;
  return yield* read(history, through);
}

function* readEvents(history: History, after: number): ChangeReader {
  for (let through = after; ; through++) {
    const event = history.eventAt(through + 1);
    if (through < history.startRevision || !(event instanceof StoredEvent)) return through;
    yield toPastEvent(event, history.sourceAt(event.revision));
  }
}

export function toPastEvent(event: StoredEvent, source: WriteSource | undefined): PastEvent {
  const { by, file, lease, path, previousFile: old, revision, wallSeconds } = event;
  return {
    kind: file === null ? 'delete' : 'set',
    path,
    revision,
    by,
    wallSeconds,
    isLeased: lease !== noLease,
    expiry: toExpiryOrZero(lease),
    // A request's entry starts with the deletions of the overdue files that it touches.
    source: by?.name === expiryAuthorName ? undefined : source,
    file,
    previous: old && {
      file: old,
      created: old.created,
      revision: old.changed,
      isLeased: wasLeased(event),
      expiry: toExpiryOrZero(old.lease),
    },
  };
}

function* readEtcdChanges({ current, etcdTimeline }: History, after: number): ChangeReader {
  const { history, revision: latest } = must(current.etcd, 'the etcd API must be enabled');
  let through = after;
  for (let revision = etcdTimeline.findFirstAfter(after); revision <= latest; revision++) {
    const commit = etcdTimeline.at(revision);
    // The timeline has moved on since the scan started.
    if (commit === null || revision === etcdTimeline.oldestRevision) return through;
    const end = history.findPosition(revision + 1);
    const total = end - history.findPosition(revision);
    const count = Math.min(total, commit.treeRevision - through);
    through = commit.treeRevision - count;
    const [tag, firstRevision] = [commit.tag, commit.treeRevision - total + 1];
    const source = tag === undefined ? undefined : toWriteSource(tag, firstRevision);
    for (let at = end - count; at < end; at += etcdSliceLength) {
      for (const { kv, previous } of history.slice(at, Math.min(end, at + etcdSliceLength))) {
        yield {
          kind: kv.file === null ? 'delete' : 'set',
          path: etcdKeyToPath(kv.key),
          revision: ++through,
          by: commit.by,
          wallSeconds: commit.wallSeconds,
          isLeased: kv.etcdLease !== 0n,
          expiry: 0,
          source,
          file: kv.file,
          previous: previous && {
            file: must(previous.file, 'a replaced version must have a value'),
            created:
              previous.file?.created || etcdTimeline.estimateTreeRevision(previous.createRevision),
            revision: previous.file?.changed ?? 0,
            isLeased: previous.etcdLease !== 0n,
            expiry: 0,
          },
        };
      }
    }
  }
  return current.revision;
}
