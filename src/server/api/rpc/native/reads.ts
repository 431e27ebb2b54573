import {
  AssertionError,
  ClusterError,
  isExpiry,
  limits,
  must,
  noBytes,
  noLease,
  noRevision,
  truncateForMessage,
} from '../../../../base/index.ts';
import {
  compileGlob,
  endOfSubtree,
  joinPath,
  type Path,
  parsePath,
  rootPath,
} from '../../../../core/paths/index.ts';
import type { Author, CursorCache } from '../../../../core/tree/index.ts';
import {
  bodyLength,
  type File,
  type FileMatch,
  findLiveFile,
  isEtcdFile,
  type ListingSource,
  leaseKey,
  listMatches,
  listNames,
  readBodies,
  type Scan,
  type Stat,
  scanIsDirectory,
  scanLiveStat,
  scanPage,
  type View,
} from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { NativeFile, NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { ClientNode } from '../../../node/index.ts';
import type { Scope } from '../auth/scope.ts';
import type { Responder, ServerLimits } from '../common/client-connection.ts';
import { readsLatestState } from '../common/pending-requests.ts';
import type { ListingPage, ReadContext, ReadScan } from '../common/read-queue.ts';
import { ReadQueue, UnloadedOutcome } from '../common/read-queue.ts';
import { divergedError, writtenBy } from './answers.ts';
import { scanHistoryPage } from './history.ts';
import { scanLeasePage, scanUsagePage } from './inventory.ts';
import { estimateNativeScan, estimateReply } from './sizes.ts';

type OfKind<Kind extends NativeRequest['kind']> = Extract<NativeRequest, { readonly kind: Kind }>;
type Outcome = NativeReply | ClusterError;

type ClusterClock = Pick<ClientNode, 'estimateExpiryTime'>;

export type NativeReadContext = ReadContext & {
  /** Returns how old the view may be, for a read that accepts a stale one. */
  readonly getViewAgeMs: () => number | null;
  /** Returns the latest state, which may be newer than `view`. */
  readonly getLatestView: () => View;
  readonly node: ClusterClock;
  readonly scanPastChanges: ClientNode['scanPastChanges'];
  readonly author: Author;
  readonly serverLimits: ServerLimits;
  readonly entriesMax: number;
};

/** Encoding this many bytes of a response costs about one scan step. */
const bytesPerStep = 256;
/**
 * The smallest page size for which a listing pins its revision. A client that requests fewer
 * entries usually does not request a second page.
 */
const pagedEntriesMin = 100;

/** Returns the error if `scope` does not allow this read, otherwise `null`. */
export function checkReadable(scope: Scope | null, request: NativeRequest): ClusterError | null {
  switch (request.kind) {
    case 'get':
    case 'stat':
    case 'list':
    case 'usage':
      return scope?.checkVisible('path', request.path) ?? null;
    case 'walk':
    case 'history':
    case 'wait':
    case 'watch':
      return scope?.checkVisible('glob', request.glob) ?? null;
    default:
      return null;
  }
}

/** Computes the response to a read. An invalid path is treated as missing. */
export function* scanNativeRead(
  request: NativeRequest,
  read: NativeReadContext,
): ReadScan<Outcome> {
  switch (request.kind) {
    case 'get':
      return yield* scanGet(request, read);
    case 'stat':
      return yield* statReply(request, read);
    case 'list':
      return checkPage(request) ?? (yield* scanList(request, read));
    case 'walk':
      return checkPage(request) ?? (yield* scanWalk(request, read));
    case 'lease':
      return checkPage(request) ?? (yield* scanLeaseFiles(request, read.view));
    case 'leaseList':
      return yield* scanLeasePage(request, read);
    case 'quotas':
      return { kind: 'quotas', tag: request.tag, quotas: read.view.quotas?.list() ?? [] };
    case 'usage':
      return yield* scanUsagePage(request, read);
    case 'history':
      return yield* scanHistoryPage(request, read.scanPastChanges, read.author);
    default:
      throw new AssertionError(`only reads are served from a view, not ${request.kind}`);
  }
}

/** Returns the response's position in a paged listing, or `null` if it is not part of one. */
export function getNativePage(request: NativeRequest, outcome: Outcome): ListingPage | null {
  if (request.kind !== 'list' && request.kind !== 'walk') return null;
  if (outcome instanceof ClusterError || (outcome.kind !== 'names' && outcome.kind !== 'files'))
    return null;
  const isFirst = request.rev === null || (request.offset === 0 && request.after === null);
  // A client that pages without a revision needs no pin, and each would add to the cost of every write.
  const { length } = outcome.kind === 'names' ? outcome.names : outcome.files;
  const isSlice =
    request.after !== null && length === request.limit && length < limits.pageEntriesMax;
  if (isFirst && (request.limit < pagedEntriesMin || isSlice)) return null;
  return { revision: outcome.at, isFirst, isLast: !outcome.more };
}

const getClusterMsFor = (file: File | null, node: ClusterClock): number | undefined =>
  file !== null && isExpiry(file.lease) ? node.estimateExpiryTime() : undefined;

const valueReply = (
  tag: number,
  node: ClusterClock,
  view: View,
  file: File | null,
  ageMs: number | null,
): NativeReply => ({
  kind: 'value',
  tag,
  at: view.revision,
  revision: file?.changed ?? noRevision,
  body: file?.body ?? noBytes,
  created: file?.created ?? noRevision,
  lease: file?.lease ?? noLease,
  ageMs,
  by: file && writtenBy(file),
  clusterMs: getClusterMsFor(file, node),
});

function* scanGet(
  request: OfKind<'get'>,
  { getViewAgeMs, node, scope, view }: NativeReadContext,
): ReadScan<Outcome> {
  const path = parsePath(request.path);
  const file = path && findLiveFile(view, path, request.rev);
  const build = (): NativeReply => valueReply(request.tag, node, view, file, getViewAgeMs());
  if (file !== null) return new UnloadedOutcome([file], build);
  if (path === null) return build();
  if (yield* scanIsDirectory(view, path)) {
    return new ClusterError('ERR_IS_DIRECTORY', `Cannot get "${path}": it is a directory`);
  }
  return scope?.checkRead(path) ?? build();
}

function* statReply(
  request: OfKind<'stat'>,
  { getViewAgeMs, cursors, node, view }: NativeReadContext,
): Scan<Outcome> {
  const path = parsePath(request.path);
  const file = path && findLiveFile(view, path, request.rev);
  const stat: Stat =
    path === null ? { kind: 'missing' } : yield* scanLiveStat(view, path, request.rev, cursors);
  return {
    kind: 'stat',
    tag: request.tag,
    at: view.revision,
    what: stat.kind,
    revision: file?.changed ?? noRevision,
    count: getStatCount(stat),
    created: file?.created ?? noRevision,
    lease: file?.lease ?? noLease,
    ageMs: getViewAgeMs(),
    by: file && writtenBy(file),
    clusterMs: getClusterMsFor(file, node),
  };
}

function getStatCount(stat: Stat): number {
  switch (stat.kind) {
    case 'file':
      return stat.length;
    case 'directory':
      return stat.childCount;
    case 'missing':
      return 0;
  }
}

function* scanList(request: OfKind<'list'>, read: NativeReadContext): Scan<Outcome> {
  const { view } = read;
  const path = parsePath(request.path);
  if (path !== null && view.files.has(path)) {
    return new ClusterError('ERR_NOT_DIRECTORY', `Cannot list "${path}": it is a file`);
  }
  if (path === null) return noDirectoryError(request);
  const last = request.after === null ? null : parsePath(joinPath(path, request.after));
  if (request.after !== null && (last === null || request.after.includes('/')))
    return badAfterError(request);
  if (view.directories.get(path) === undefined) return noDirectoryError(request);
  const after = last === null ? null : endOfSubtree(last);
  const { items, more } = yield* readPage(
    listNames(view, path),
    request,
    after,
    read,
    (name) => name.length,
  );
  // A directory without a readable name must look like a missing one.
  if (items.length === 0 && !more) {
    const isFromStart = request.offset === 0 && after === null;
    const isEmpty = isFromStart ? path !== rootPath : !(yield* scanIsDirectory(view, path));
    if (isEmpty) return noDirectoryError(request);
  }
  const { tag } = request;
  return { kind: 'names', tag, at: view.revision, names: items, more, ageMs: read.getViewAgeMs() };
}

function* scanWalk(request: OfKind<'walk'>, read: NativeReadContext): ReadScan<Outcome> {
  const { scope, view } = read;
  const glob = must(compileGlob(request.glob), 'the glob of a walk must have been validated');
  const after = request.after === null ? null : parsePath(request.after);
  if (request.after !== null && after === null) return badAfterError(request);
  const sizeOf = ({ path, file }: FileMatch): number => path.length + bodyLength(file);
  const { items, more } = yield* readPage(listMatches(view, glob), request, after, read, sizeOf);
  const { tag } = request;
  const stored = items.map(({ file }) => file);
  const build = (): NativeReply => {
    const bodies = readBodies(stored);
    const files = items.map((item, i) => toNativeFile(item, bodies[i] as Uint8Array));
    const page = { tag, at: view.revision, files, more, ageMs: read.getViewAgeMs() };
    if (stored.some(({ lease }) => isExpiry(lease))) {
      const clusterMs = read.node.estimateExpiryTime();
      return { kind: 'files', ...page, scopeId: scope?.id ?? 0, clusterMs };
    }
    return { kind: 'files', ...page, ...(scope && { scopeId: scope.id }) };
  };
  const pathBytes = items.reduce((sum, { path }) => sum + path.length, 0);
  return new UnloadedOutcome(stored, build, pathBytes);
}

function toNativeFile({ path, file }: FileMatch, body: Uint8Array): NativeFile {
  const { changed, created, lease } = file;
  const fields = { path, body, revision: changed, created, lease, by: writtenBy(file) };
  // etcd's locks are ordered by this revision, which `created` does not reflect after an import.
  const mayBeEtcdLock = lease !== noLease && isEtcdFile(file);
  return mayBeEtcdLock ? { ...fields, etcdCreated: file.createRevision } : fields;
}

/** Reads one page. A slow scan ends it early, so that the client's request does not time out. */
function* readPage<T>(
  source: ListingSource<T>,
  { offset, limit }: OfKind<'list' | 'walk'>,
  after: Path | null,
  { cursors, entriesMax, isPastDeadline }: NativeReadContext,
  sizeOf: (item: T) => number,
): Scan<{ readonly items: T[]; readonly more: boolean }> {
  const itemsMax = Math.min(limit, entriesMax);
  const items: T[] = [];
  let bytes = 0;
  const tryAdd = (item: T): boolean => {
    // The first item always fits, however large: a frame has room for any value.
    if (items.length === itemsMax || bytes >= limits.batchBytesMax) return false;
    items.push(item);
    bytes += sizeOf(item);
    return true;
  };
  const isComplete = (): boolean => isPastDeadline();
  const more = yield* scanPage(source, { offset, after, tryAdd, isComplete }, cursors);
  if (bytes >= bytesPerStep) yield bytes / bytesPerStep;
  return { items, more };
}

const noDirectoryError = ({ path }: OfKind<'list'>): ClusterError =>
  new ClusterError(
    'ERR_NO_ENTRY',
    `Cannot list "${truncateForMessage(path)}": there is no such directory`,
  );

const badAfterError = ({ after, kind }: OfKind<'list' | 'walk'>): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot continue after "${truncateForMessage(after ?? '')}": it is not a valid ${kind === 'list' ? 'name' : 'path'}`,
  );

/**
 * Returns a page of a lease's files in walk order. A linear skip to the offset is fine, because a
 * lease has a bounded number of files.
 */
function* scanLeaseFiles(request: OfKind<'lease'>, view: View): Scan<NativeReply | ClusterError> {
  const { tag, offset } = request;
  if (isExpiry(request.lease))
    return { kind: 'leaseFiles', tag, at: view.revision, lengthMs: 0, paths: [], more: false };
  const lease = view.leases.get(leaseKey(request.lease));
  if (lease === undefined) {
    return new ClusterError(
      'ERR_NO_LEASE',
      `Lease ${request.lease} does not exist: it has ended or was never granted`,
    );
  }
  const pathsMax = Math.min(request.limit, limits.pageEntriesMax);
  const paths: string[] = [];
  let bytes = 0;
  let at = 0;
  for (const [path] of lease.files.entries()) {
    if (at % 16 === 0) yield 16;
    if (at++ < offset) continue;
    if (paths.length === pathsMax || bytes >= limits.batchBytesMax) break;
    paths.push(path);
    bytes += path.length;
  }
  const more = offset + paths.length < lease.files.size;
  return { kind: 'leaseFiles', tag, at: view.revision, lengthMs: lease.lengthMs, paths, more };
}

function checkPage({ offset, limit }: { offset: number; limit: number }): ClusterError | null {
  if (offset < 0)
    return new ClusterError(
      'ERR_RANGE',
      `Cannot start at offset ${offset}: it must not be negative`,
    );
  if (limit < 1)
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot read a page of ${limit} entries: the limit must be at least 1`,
    );
  return null;
}

type Deps = {
  readonly cursors: CursorCache;
  readonly clock: Clock;
};

/** Serves the reads of one native connection once their revision is available. */
export class NativeReadQueue {
  readonly #session: Responder<NativeRequest>;
  readonly #clock: Clock;
  readonly #respond: (reply: NativeReply) => void;
  readonly #queue: ReadQueue<NativeRequest, NativeReply | ClusterError>;

  readonly #getLatestView = (): View => this.#session.client.node.view();

  constructor(
    session: Responder<NativeRequest>,
    { clock, cursors }: Deps,
    answer: (reply: NativeReply) => void,
  ) {
    this.#session = session;
    this.#clock = clock;
    this.#respond = answer;
    const { client } = session;
    this.#queue = new ReadQueue<NativeRequest, NativeReply | ClusterError>({
      responder: session,
      cursors,
      clock,
      concurrency: limits.scansPerConnectionMax,
      handler: {
        checkPermission: (request) =>
          client.node.isServing()
            ? (client.getRefusal('read') ?? checkReadable(client.scope, request))
            : divergedError(),
        scan: (request, context) =>
          scanNativeRead(request, {
            getViewAgeMs: this.#createViewAgeGetter(request),
            getLatestView: this.#getLatestView,
            node: client.node,
            scanPastChanges: (query) => client.node.scanPastChanges(query),
            author: client.author,
            serverLimits: client.limits,
            entriesMax: client.limits.pageEntriesMax,
            ...context,
          }),
        estimateScan: estimateNativeScan,
        estimateOutcome: (outcome) =>
          outcome instanceof ClusterError ? 0 : estimateReply(outcome),
        getListingPage: getNativePage,
        respond: (request, outcome) =>
          outcome instanceof ClusterError ? session.onError(request, outcome) : answer(outcome),
      },
    });
  }

  respondOrEnqueue(request: NativeRequest, view: View): void {
    const { tag } = request;
    if (request.kind === 'rev')
      return this.#respond({ kind: 'revision', tag, revision: view.revision });
    const { node } = this.#session.client;
    // The common case needs no scan: a file in the latest state.
    if (request.kind === 'get' && readsLatestState(node, request.rev)) {
      const path = parsePath(request.path);
      const file = path && findLiveFile(view, path, request.rev);
      if (file !== null && this.#session.responseGate.canSendFile(file)) {
        const ageMs = request.least === null ? null : node.stateAgeMs();
        return this.#respond(
          valueReply(tag, node, view, file, ageMs === null ? null : Math.ceil(ageMs)),
        );
      }
    }
    this.#queue.add(request, 'rev' in request ? request.rev : null);
  }

  /** See `ReadQueue.cancel`. */
  cancel(matches?: (request: NativeRequest) => boolean): NativeRequest[] {
    return this.#queue.cancel(matches);
  }

  /** Returns a function for the age of the current state. It includes the time that the scan takes. */
  #createViewAgeGetter(request: NativeRequest): () => number | null {
    const isLocal = 'least' in request && request.least !== null;
    const ageMs = isLocal ? this.#session.client.node.stateAgeMs() : null;
    if (ageMs === null) return () => null;
    const startMs = this.#clock.now();
    return () => Math.ceil(ageMs + this.#clock.now() - startMs);
  }
}
