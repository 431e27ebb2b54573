import { must } from '../../../../base/index.ts';
import { compileGlob, parsePath } from '../../../../core/paths/index.ts';
import {
  fileAt,
  matchesOf,
  type Scan,
  scanChild,
  scanIsDirectory,
  scanItem,
  scanStat,
} from '../../../../core/tree/index.ts';
import {
  type DoozerRequest,
  type DoozerResponse,
  doozerVerbs,
} from '../../../../protocol/legacy/index.ts';
import { revisionAsked } from '../common/pending.ts';
import type { PageOfListing, ReadContext } from '../common/read-queue.ts';
import { failed, fileIs, matchIs, nameIs, refusedWith, statIs } from './answers.ts';

const notListed = { noEntry: 'NOENT', notDirectory: 'NOTDIR', range: 'RANGE' } as const;

/** Computes the response to GET, STAT, GETDIR or WALK. An invalid path is treated as missing, as in doozerd. */
export function* readAnswer(request: DoozerRequest, read: ReadContext): Scan<DoozerResponse> {
  const { cursors, scope, view } = read;
  const { tag } = request;
  const path = parsePath(request.path ?? '');
  const offset = request.offset ?? 0;
  switch (request.verb) {
    case doozerVerbs.GET: {
      const file = path === null ? null : fileAt(view, path);
      if (path === null || file !== null) return fileIs(tag, file);
      if (yield* scanIsDirectory(view, path)) return refusedWith(tag, 'ISDIR');
      const hidden = scope?.toRead(path) ?? null;
      return hidden === null ? fileIs(tag, null) : failed(tag, hidden);
    }
    case doozerVerbs.STAT:
      return statIs(
        tag,
        path === null ? { kind: 'missing' } : yield* scanStat(view, path, cursors),
      );
    case doozerVerbs.GETDIR: {
      if (path === null) return refusedWith(tag, 'NOENT');
      const child = yield* scanChild(view, path, offset, cursors);
      return child.kind === 'name'
        ? nameIs(tag, child.name)
        : refusedWith(tag, notListed[child.kind]);
    }
    default: {
      const glob = must(
        compileGlob(request.path ?? ''),
        'the glob of a WALK was already validated',
      );
      const found = yield* scanItem(matchesOf(view, glob), offset, cursors);
      return found === null ? refusedWith(tag, 'RANGE') : matchIs(tag, found.path, found.file);
    }
  }
}

/** Every GETDIR or WALK at a fixed revision is a page of one item. The listing ends with an error. */
export function doozerPageOf(
  { offset, rev, verb }: DoozerRequest,
  { errCode }: DoozerResponse,
): PageOfListing | null {
  if (rev === null || (verb !== doozerVerbs.GETDIR && verb !== doozerVerbs.WALK)) return null;
  return { revision: revisionAsked(rev), isFirst: (offset ?? 0) <= 0, isLast: errCode !== null };
}
