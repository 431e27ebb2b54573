// The routes from which the web view reads many values: previews, searches and whole directories.
// Each request reads one bounded batch, and the page asks for the next.
import { isExpiry, limits, must, noLease, type Revision } from '../../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  isBelow,
  type Path,
  PathFilter,
  rootPath,
} from '../../../../core/paths/index.ts';
import { type Excerpt, previewBody, searchBody } from '../../../../core/secrets/index.ts';
import {
  bodyLength,
  type File,
  listMatches,
  type Scan,
  scanBuildIndexes,
  scanEach,
} from '../../../../core/tree/index.ts';
import { Problem } from '../../http/index.ts';
import { estimates } from '../../rpc/index.ts';
import type { FilePage, FilePreview, PreviewPage, SearchPage } from '../index.ts';
import {
  type JsonRoute,
  notInHistory,
  type RouteRequest,
  readPath,
  readRevision,
  toJson,
  toPath,
} from './json-route.ts';
import type { ScanResult } from './scan-response.ts';

type BatchEntry = { readonly path: Path; readonly file: File };

class FileBatch {
  readonly entries: BatchEntry[] = [];
  valueBytes = 0;
  #overheadBytes = 0;

  get files(): File[] {
    return this.entries.map(({ file }) => file);
  }

  get isFull(): boolean {
    return (
      this.valueBytes >= limits.webPageValueBytes || this.#overheadBytes >= limits.batchBytesMax
    );
  }

  add(path: Path, file: File): void {
    this.entries.push({ path, file });
    this.valueBytes += bodyLength(file);
    this.#overheadBytes += path.length + estimates.webRow;
  }
}

function readAfter(query: URLSearchParams): Path | null {
  const text = query.get('after');
  return text === null ? null : toPath(text);
}

/** A value costs one step of a scan for this many bytes, because masking reads them. */
const bytesPerStep = 256;

/** Returns a preview of each file that has an excerpt. */
function* scanPreviews(
  request: RouteRequest,
  { entries }: FileBatch,
  bodies: readonly (Uint8Array | null)[],
  toExcerpt: (body: Uint8Array | null, maskAs: Path | undefined) => Excerpt | null,
): Scan<FilePreview[]> {
  const isMasked = !request.query.has('reveal');
  const previews: FilePreview[] = [];
  for (const [i, { path, file }] of entries.entries()) {
    const excerpt = toExcerpt(bodies[i] ?? null, isMasked ? path : undefined);
    const bytes = bodyLength(file);
    if (excerpt !== null) {
      const etcdRevision = request.findEtcdRevision(path);
      previews.push({ path, revision: file.changed, etcdRevision, bytes, excerpt });
    }
    yield Math.ceil((1 + bytes) / bytesPerStep);
  }
  return previews;
}

function* readPreviews(request: RouteRequest): Scan<ScanResult> {
  const { files } = request.node.view();
  const batch = new FileBatch();
  let answeredCount = 0;
  for (const path of request.query.getAll('path').map(toPath)) {
    const file = files.get(path);
    if (file !== undefined) batch.add(path, file);
    answeredCount += 1;
    if (batch.isFull) break;
    yield 1;
  }
  function* renderReadable(bodies: readonly (Uint8Array | null)[]): Scan<string> {
    const previews = yield* scanPreviews(request, batch, bodies, (body, maskAs) =>
      body ? previewBody(body, maskAs) : { description: 'unreadable' },
    );
    return JSON.stringify({ previews, answeredCount } satisfies PreviewPage);
  }
  return { files: batch.files, renderReadable };
}

/** Searches the values of the next files that match `filter`. */
function* searchValues(request: RouteRequest): Scan<ScanResult> {
  const { node, query } = request;
  const text = query.get('text') ?? '';
  if (text === '' || text.length > limits.webSearchLengthMax)
    throw new Problem(
      'ERR_BAD_ARGUMENT',
      `A search must have 1 to ${limits.webSearchLengthMax} characters, not ${text.length}`,
    );
  const filter = new PathFilter(query.get('filter') ?? '');
  const view = node.view();
  const batch = new FileBatch();
  let examinedCount = 0;
  let next: Path | null = null;
  for (const path of filter.scanCandidates(view, readAfter(query))) {
    yield 2;
    const file = path && view.files.get(path);
    if (path === null || !file) continue;
    if (filter.matches(path)) batch.add(path, file);
    if (!batch.isFull && ++examinedCount < limits.webScanFiles) continue;
    // A page ends only at a readable file, so that `next` reveals no other path.
    next = path;
    break;
  }
  function* renderReadable(bodies: readonly (Uint8Array | null)[]): Scan<string> {
    const matches = yield* scanPreviews(request, batch, bodies, (body, maskAs) =>
      body ? searchBody(body, text, maskAs) : null,
    );
    return JSON.stringify({
      matches,
      searchedCount: bodies.length,
      searchedBytes: batch.valueBytes,
      unreadableCount: bodies.filter((body) => body === null).length,
      next,
    } satisfies SearchPage);
  }
  return { files: batch.files, renderReadable };
}

const toFilePage = (batch: FileBatch, revision: number, next: string | null): ScanResult =>
  toJson((bodies): FilePage => {
    const files = batch.entries.map(({ path, file }, i) => ({
      path,
      bodyBase64: must(bodies[i], 'each file has a body'),
      revision: file.changed,
      isLeased: file.lease !== noLease,
      ...(isExpiry(file.lease) && { expiry: file.lease }),
    }));
    return { revision, files, next };
  }, batch.files);

/** Reads the files below `path`, for the root without /ctl. Later pages pass the first one's `revision`. */
function* readDirectory({ node, query }: RouteRequest): Scan<ScanResult> {
  const [directory, after] = [readPath(query), readAfter(query)];
  const revision = readRevision(query, 'revision', node.view().revision) as Revision;
  const view = node.viewAt(revision);
  if (typeof view === 'string') throw notInHistory(revision);
  node.pin(revision, after === null ? 'begin' : 'continue');
  yield* scanBuildIndexes(view);
  const isRoot = directory === rootPath;
  const glob = must(compileGlob(`${isRoot ? '' : directory}/**`), 'the glob is valid');
  const batch = new FileBatch();
  yield* scanEach(listMatches(view, glob), after, ({ path, file }) => {
    if (!isRoot || !isBelow(path, controlDirectory)) batch.add(path, file);
    return !batch.isFull;
  });
  const next = batch.isFull ? (batch.entries.at(-1)?.path ?? null) : null;
  if (next === null) node.pin(revision, 'end');
  return toFilePage(batch, revision, next);
}

const workingBytes = limits.batchBytesMax;

export const bulkRoutes: ReadonlyMap<string, JsonRoute> = new Map([
  ['/$previews', { scan: readPreviews, workingBytes }],
  ['/$search', { scan: searchValues, workingBytes }],
  ['/$directory', { scan: readDirectory, workingBytes }],
]);
