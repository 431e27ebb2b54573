import { must } from '../../../../base/index.ts';
import { compileGlob, parsePath } from '../../../../core/paths/index.ts';
import {
  findLiveFile,
  listMatches,
  scanChild,
  scanIsDirectory,
  scanItem,
  scanLiveStat,
} from '../../../../core/tree/index.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  doozerVerbs,
} from '../../../../protocol/legacy/index.ts';
import { clampRevision } from '../common/pending-requests.ts';
import {
  type ListingPage,
  type ReadContext,
  type ReadScan,
  UnloadedOutcome,
} from '../common/read-queue.ts';
import {
  errorCodeResponse,
  errorResponse,
  fileResponse,
  matchResponse,
  nameResponse,
  statResponse,
} from './answers.ts';

const getdirErrors = { noEntry: 'NOENT', notDirectory: 'NOTDIR', range: 'RANGE' } as const;

/** Computes the response to GET, STAT, GETDIR or WALK. An invalid path is treated as missing, as in doozerd. */
export function* scanLegacyRead(
  request: DoozerRequest,
  read: ReadContext,
): ReadScan<DoozerResponse> {
  const { cursors, scope, view } = read;
  const { tag } = request;
  const path = parsePath(request.path ?? '');
  const offset = request.offset ?? 0;
  switch (request.verb) {
    case doozerVerbs.GET: {
      const file = path && findLiveFile(view, path, request.rev);
      if (file !== null) return new UnloadedOutcome([file], () => fileResponse(tag, file));
      if (path === null) return fileResponse(tag, null);
      if (yield* scanIsDirectory(view, path)) return errorCodeResponse(tag, 'ISDIR');
      const denial = scope?.checkRead(path) ?? null;
      return denial === null ? fileResponse(tag, null) : errorResponse(tag, denial);
    }
    case doozerVerbs.STAT:
      return statResponse(
        tag,
        path === null ? { kind: 'missing' } : yield* scanLiveStat(view, path, request.rev, cursors),
      );
    case doozerVerbs.GETDIR: {
      if (path === null) return errorCodeResponse(tag, 'NOENT');
      const child = yield* scanChild(view, path, offset, cursors);
      return child.kind === 'name'
        ? nameResponse(tag, child.name)
        : errorCodeResponse(tag, getdirErrors[child.kind]);
    }
    default: {
      const glob = must(
        compileGlob(request.path ?? ''),
        'the glob of a WALK must have been validated',
      );
      const found = yield* scanItem(listMatches(view, glob), offset, cursors);
      if (found === null) return errorCodeResponse(tag, 'RANGE');
      const build = (): DoozerResponse => matchResponse(tag, found.path, found.file);
      return new UnloadedOutcome([found.file], build, found.path.length);
    }
  }
}

/**
 * Treats each GETDIR or WALK at a fixed revision as a one-item page of a listing. An error response
 * marks the end of the listing.
 */
export function getLegacyPage(
  { offset, rev, verb }: DoozerRequest,
  { errCode }: DoozerResponse,
): ListingPage | null {
  if (rev === null || (verb !== doozerVerbs.GETDIR && verb !== doozerVerbs.WALK)) return null;
  return { revision: clampRevision(rev), isFirst: (offset ?? 0) <= 0, isLast: errCode !== null };
}
