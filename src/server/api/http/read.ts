import { getLeftMs, limits } from '../../../base/index.ts';
import { adviseOnEtcdNamesakes } from '../../../client/index.ts';
import { formatWrittenBy, type NativeFile } from '../../../protocol/native/index.ts';
import type { Exchange } from './exchange.ts';
import { formatFileJson } from './fields.ts';
import { Preconditions } from './preconditions.ts';
import { Problem } from './problem.ts';
import { commonHeaders, mediaTypes, StreamedResponse, send } from './response.ts';
import type { Reply } from './session.ts';

type Freshness = { readonly atRevision: number | null; readonly revisionMin: number | null };

/**
 * Handles GET and HEAD: responds with a file's body, the names in a directory, or all files under
 * it.
 */
export const read = (exchange: Exchange, path: string): Promise<void> =>
  respond(exchange, path).catch(async (error: unknown) => {
    if (!(error instanceof Problem) || error.code !== 'ERR_NO_ENTRY') throw error;
    const { session } = exchange;
    error.message += await adviseOnEtcdNamesakes(path, async (other) => {
      const request = { kind: 'stat', path: other, rev: null, least: 0 } as const;
      return (await session.read({ ...request, tag: session.nextTag() })).what !== 'missing';
    });
    throw error;
  });

async function respond(exchange: Exchange, path: string): Promise<void> {
  const { parameters } = exchange;
  const atRevision = parameters.revision('revision');
  const freshness: Freshness = { atRevision, revisionMin: parameters.flag('local') ? 0 : null };
  const directory = path.length > 1 && path.endsWith('/') ? path.slice(0, -1) : path;
  if (parameters.flag('recursive')) return walk(exchange, directory, freshness);
  const found = directory === path ? await getFile(exchange, path, freshness) : null;
  if (found === null) await list(exchange, directory, freshness);
  else sendFile(exchange, path, found);
}

/** Returns `null` if the path is a directory. */
async function getFile(
  { session }: Exchange,
  path: string,
  { atRevision, revisionMin }: Freshness,
): Promise<Reply<'get'> | null> {
  try {
    return await session.read({
      kind: 'get',
      tag: session.nextTag(),
      path,
      rev: atRevision,
      least: revisionMin,
    });
  } catch (error) {
    if (error instanceof Problem && error.code === 'ERR_IS_DIRECTORY') return null;
    throw error;
  }
}

function sendFile(
  { request, response, session }: Exchange,
  path: string,
  { ageMs, at, body, by, clusterMs, lease, revision }: Reply<'get'>,
): void {
  const headers = {
    'doozer-id': session.formatResumeId(at),
    ...(ageMs !== null && { 'doozer-age-ms': ageMs }),
  };
  if (revision === 0) throw notFound(path, headers);
  const tagged = {
    etag: `"${revision}"`,
    ...(clusterMs !== undefined && { 'doozer-left-ms': getLeftMs(lease, clusterMs) }),
    ...(by && { 'doozer-by': formatWrittenBy(by) }),
    ...headers,
  };
  const { 'if-match': match, 'if-none-match': noneMatch } = request.headers;
  if (match !== undefined || noneMatch !== undefined) {
    const result = new Preconditions(request.headers).evaluate(revision);
    if (result === 'failed') throw preconditionFailed(path, revision);
    if (result === 'notModified') {
      response.writeHead(304, { ...commonHeaders, ...tagged });
      response.end();
      return;
    }
  }
  send(response, 200, mediaTypes.bytes, body, tagged);
}

/**
 * Creates the error for a failed precondition. `revision` is the file's current revision, or 0 if
 * it does not exist.
 */
export function preconditionFailed(path: string, revision: number): Problem {
  const is = revision === 0 ? 'does not exist' : `is at revision ${revision}`;
  const detail = `Precondition failed: "${path}" ${is}`;
  return new Problem('ERR_REV_MISMATCH', detail, { revision });
}

const notFound = (path: string, headers: Record<string, string | number>): Problem =>
  new Problem('ERR_NO_ENTRY', `"${path}" does not exist`, { headers });

/** Sends all names in a directory as one JSON value, reading them page by page. */
async function list(exchange: Exchange, path: string, freshness: Freshness): Promise<void> {
  const { request, response, session } = exchange;
  const ask = (
    after: string | null,
    { atRevision, revisionMin }: Freshness,
  ): Promise<Reply<'list'>> => {
    const pageRequest = { path, offset: 0, limit: limits.pageEntriesMax, after };
    return session.read({
      kind: 'list',
      tag: session.nextTag(),
      ...pageRequest,
      rev: atRevision,
      least: revisionMin,
    });
  };
  let { at, more, names } = await ask(null, freshness);
  const next = (after: string | null) => ask(after, { atRevision: at, revisionMin: null });
  // Do not start the response until a name is found, because a directory without readable names
  // must be reported as missing.
  while (more && names.length === 0) ({ more, names } = await next(null));
  const parts = new StreamedResponse(response, mediaTypes.json, {
    'doozer-id': session.formatResumeId(at),
  });
  let text = `{"path":"${path}","revision":${at},"names":[${quoted(names)}`;
  for (let last: string | null = null; more;) {
    await parts.write(text);
    text = '';
    if (request.method === 'HEAD') break;
    last = names.at(-1) ?? last;
    ({ more, names } = await next(last));
    if (names.length > 0) text = `,${quoted(names)}`;
  }
  parts.end(`${text}]}\n`);
}

const quoted = (names: readonly string[]): string => names.map((name) => `"${name}"`).join();

/** Sends every file at or under `path`, one per line, all read at the same revision. */
async function walk(
  exchange: Exchange,
  path: string,
  { atRevision, revisionMin }: Freshness,
): Promise<void> {
  const { request, response, session } = exchange;
  const found = await session.read({
    kind: 'stat',
    tag: session.nextTag(),
    path,
    rev: atRevision,
    least: revisionMin,
  });
  const { at, what } = found;
  const headers = { 'doozer-id': session.formatResumeId(at) };
  if (what === 'missing') throw notFound(path, headers);
  const parts = new StreamedResponse(response, mediaTypes.lines, headers);
  if (request.method === 'HEAD') {
    // Omit Content-Length, which only a GET could determine.
    await parts.write('');
    return parts.end('');
  }
  const glob = what === 'file' ? path : `${path === '/' ? '' : path}/**`;
  const line = (file: NativeFile, clusterMs?: number) => `${formatFileJson(file, clusterMs)}\n`;
  await writePages(exchange, glob, at, line, (lines) => parts.write(lines));
  parts.end('');
}

/**
 * Writes the files that match `glob` at revision `at`, one page at a time, each formatted by
 * `format`.
 *
 * @throws ERR_COMPACTED also if `scopeId` is given and a page was read with another scope.
 */
export async function writePages(
  { connection, session }: Exchange,
  glob: string,
  at: number,
  format: (file: NativeFile, clusterMs?: number) => string,
  write: (lines: string) => Promise<void> | null,
  scopeId?: number,
): Promise<void> {
  let after: string | null = null;
  let more = true;
  // A function of its own, so that no page stays in memory while the client or the next page is slow.
  const writePage = async (): Promise<unknown> => {
    const pageRequest = {
      glob,
      offset: 0,
      after,
      limit: limits.pageEntriesMax,
      rev: at,
      least: null,
    };
    const page: Reply<'walk'> = await session.request({
      kind: 'walk',
      tag: session.nextTag(),
      ...pageRequest,
    });
    if (scopeId !== undefined && scopeId !== (page.scopeId ?? 0))
      throw new Problem('ERR_COMPACTED', "The client's permissions changed during the listing");
    after = page.files.at(-1)?.path ?? after;
    more = page.more;
    if (page.files.length === 0) return null;
    const { bytes } = connection.memory.unwrittenOutput;
    return connection.runInTurn(bytes, () =>
      write(page.files.map((file) => format(file, page.clusterMs)).join('')),
    );
  };
  while (more) await writePage();
}
