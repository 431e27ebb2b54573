// The routes with which the web view undoes a change. The page then writes through the HTTP API.
import { limits } from '../../../../base/index.ts';
import { bodyLength, type Scan } from '../../../../core/tree/index.ts';
import { toSenderKey } from '../../../../core/undo/index.ts';
import type { PastEvent } from '../../../node/index.ts';
import { estimates } from '../../rpc/index.ts';
import {
  HistoryGoneError,
  type ReplacedPage,
  scanBulkChanges,
  scanUndo,
  scanWrites,
} from '../index.ts';
import {
  type JsonRoute,
  notInHistory,
  type RouteRequest,
  readPath,
  readRevision,
  toJson,
} from './json-route.ts';
import type { ScanResult } from './scan-response.ts';

function* readBulkChanges({ node, query }: RouteRequest): Scan<ScanResult> {
  const range = { min: readRevision(query, 'min'), max: readRevision(query, 'max') };
  const changes = yield* scanBulkChanges(node, readPath(query), range);
  return toJson(() => ({ changes }));
}

function* readUndo({ node, query }: RouteRequest): Scan<ScanResult> {
  const revision = readRevision(query, 'revision');
  const summary = yield* scanUndo(node, readPath(query), revision);
  if (summary === null) throw notInHistory(revision);
  return toJson(() => summary);
}

/** Reads what the writes of `sender` replaced, from the revision `min` up to `max` or the end of a page. */
function* readReplaced({ node, query }: RouteRequest): Scan<ScanResult> {
  const [min, max] = [readRevision(query, 'min'), readRevision(query, 'max')];
  const events: PastEvent[] = [];
  let bytes = 0;
  let next: number | null = null;
  yield* scanWrites(node, readPath(query), { after: min - 1 }, (record, event) => {
    if (record.revision > max) return false;
    if (toSenderKey(record) !== query.get('sender')) return true;
    if (bytes >= limits.webPageValueBytes) next = record.revision;
    else events.push(event);
    bytes += estimates.webRow + event.path.length + bodyLength(event.previous?.file);
    return next === null;
  });
  const build = (bodies: string[]): ReplacedPage => {
    let at = 0;
    const files = events.map(({ path, previous, revision }) => ({
      path,
      revision,
      bodyBase64: previous && (bodies[at++] ?? null),
    }));
    return { files, next };
  };
  return toJson(
    build,
    events.flatMap(({ previous }) => previous?.file ?? []),
  );
}

/** `parameter` names the revision at which the route starts to read. */
const createRoute = (
  scan: JsonRoute['scan'],
  parameter: string,
  workingBytes: number,
): JsonRoute => ({
  workingBytes,
  *scan(request) {
    try {
      return yield* scan(request);
    } catch (error) {
      if (error instanceof HistoryGoneError)
        throw notInHistory(readRevision(request.query, parameter));
      throw error;
    }
  },
});

export const undoRoutes: ReadonlyMap<string, JsonRoute> = new Map([
  ['/$changes', createRoute(readBulkChanges, 'min', limits.batchBytesMax)],
  ['/$undo', createRoute(readUndo, 'revision', limits.webUndoFilesMax * estimates.webRow)],
  ['/$replaced', createRoute(readReplaced, 'min', limits.batchBytesMax)],
]);
