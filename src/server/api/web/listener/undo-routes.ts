// The routes with which the web view undoes a change. The page then writes through the HTTP API.
import { hash, randomInt } from 'node:crypto';
import { changeNonceLimit, formatChangeId, limits } from '../../../../base/index.ts';
import { bodyLength, type Scan } from '../../../../core/tree/index.ts';
import {
  type Fingerprint,
  formatChangeName,
  isGuess,
  readIntent,
  toFingerprint,
  toSenderKey,
} from '../../../../core/undo/index.ts';
import type { PastEvent } from '../../../node/index.ts';
import { estimates, type ResponseScan } from '../../rpc/index.ts';
import {
  HistoryGoneError,
  type ReplacedPage,
  scanChangesPage,
  scanPlan,
  scanUndoScope,
  scanWrites,
  type UndoSummary,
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

function* readChanges({ node, query }: RouteRequest): Scan<ScanResult> {
  const range = { min: readRevision(query, 'min'), max: readRevision(query, 'max') };
  const page = yield* scanChangesPage(node, readPath(query), range);
  return toJson(() => page);
}

const fingerprint = (body: Uint8Array): Fingerprint =>
  toFingerprint(body, (long) => hash('sha256', long, 'binary'));

function* readUndo({ node, query }: RouteRequest): ResponseScan<ScanResult> {
  const revision = readRevision(query, 'revision');
  const found = yield* scanUndoScope(node, readPath(query), revision);
  if (found === null) throw notInHistory(revision);
  const { change, directory, hasFilesElsewhere, mayPredateHistory } = found;
  const { first, last } = change;
  const sender = toSenderKey(first);
  const nonce = randomInt(changeNonceLimit);
  const summary: UndoSummary = {
    ...(yield* scanPlan({ node, fingerprint }, found)),
    directory,
    hasFilesElsewhere,
    mayPredateHistory,
    name: formatChangeName(change),
    isGuess: isGuess(change),
    isUndo: readIntent(first.source).target !== null,
    sender,
    firstRevision: first.revision,
    lastRevision: last.revision,
    by: first.by,
    undoId: formatChangeId(node.view().revision, nonce),
  };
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
  ['/$changes', createRoute(readChanges, 'min', limits.webUndoFilesMax * estimates.webRow)],
  ['/$undo', createRoute(readUndo, 'revision', limits.webUndoFilesMax * estimates.webRow)],
  ['/$replaced', createRoute(readReplaced, 'min', limits.batchBytesMax)],
]);
