// Lets the programs that follow a configuration check any write to its files.
import { ClusterError, limits, TransactionSplitter } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { hasRejection, listPrograms, surveyOrError } from '../../client/index.ts';
import { formatOfDocument } from '../../core/documents/index.ts';
import { ancestorPaths, type Path } from '../../core/paths/index.ts';
import {
  type ConfigQuery,
  type ConfigSurvey,
  memberIsAway,
  replicaIsAway,
} from '../../protocol/native/index.ts';
import { directoryPrefix, walkPrefix } from '../files/listing.ts';
import { isSilent } from './programs.ts';

type OfferedFile = ConfigQuery['files'][number];
export type ReadBody<File> = (file: File) => Promise<OfferedFile['body']> | OfferedFile['body'];

/** What the caller should know before it writes. */
export type Finding =
  | { readonly kind: 'rejected'; readonly survey: ConfigSurvey }
  /** A program has not responded, or a node that may have programs. */
  | { readonly kind: 'silent'; readonly survey: ConfigSurvey }
  /** The change of the configuration at `followed` is too large for its programs to check. */
  | { readonly kind: 'unchecked'; readonly followed: string }
  /** The node gave no result, so no program has checked the change. */
  | { readonly kind: 'failed'; readonly error: ClusterError };

/** Offers a change to the programs that follow its files, for as long as the caller takes findings. */
export async function* checkWrite<File extends { readonly path: string }>(
  client: Client,
  files: readonly File[],
  readBody: ReadBody<File>,
): AsyncGenerator<Finding> {
  const splitter = new TransactionSplitter<OfferedFile>();
  for (const file of files.filter(isDocument)) {
    const offered = { path: file.path, body: await readBody(file) };
    const share = { operationCount: 1, bytes: measure(offered) };
    yield* offer(client, splitter.add(offered, share));
  }
  yield* offer(client, splitter.takeBatch());
  const others = files.filter((file) => !isDocument(file));
  const whole = await readOffer(others, readBody);
  if (whole !== null) return yield* offer(client, whole);
  for (const followed of await listFollowedPaths(client, findCommonDirectory(others))) {
    const own = others.filter(({ path }) => `${path}/`.startsWith(directoryPrefix(followed)));
    const part = await readOffer(own, readBody);
    if (part === null) yield { kind: 'unchecked', followed };
    else yield* offer(client, part);
  }
}

/** Like `checkWrite`, for the deletion of those of `paths` that exist, and of the files below `prefixes`. */
export async function* checkRemoval(
  client: Client,
  paths: readonly string[],
  prefixes: readonly string[],
): AsyncGenerator<Finding> {
  const deleted = new Set(await selectFiles(client, paths));
  for (const prefix of prefixes) {
    const listed = (await listFew(client, prefix)) ?? (yield* listFollowedFiles(client, prefix));
    for (const path of listed) deleted.add(path);
  }
  yield* checkWrite(
    client,
    Array.from(deleted, (path) => ({ path })),
    () => null,
  );
}

async function* offer(client: Client, files: readonly OfferedFile[]): AsyncGenerator<Finding> {
  if (files.length === 0) return;
  const query = { files, isOffer: true, revision: client.floor, waitMs: limits.configSurveyMs };
  const result = await surveyOrError(client, query);
  if (result instanceof ClusterError) return yield { kind: 'failed', error: result };
  const { programs } = result;
  const unchecked = result.unchecked.filter(
    ({ reason }) => reason !== memberIsAway && reason !== replicaIsAway,
  );
  const survey = { programs, unchecked };
  if (hasRejection(survey)) yield { kind: 'rejected', survey };
  else if (unchecked.length > 0 || programs.some(isSilent)) yield { kind: 'silent', survey };
}

/** A tree may be too large to list, whereas its configurations are small. */
async function* listFollowedFiles(
  client: Client,
  prefix: string,
): AsyncGenerator<Finding, string[]> {
  const directory = prefix.slice(0, prefix.lastIndexOf('/')) || '/';
  const paths: string[] = [];
  for (const followed of await listFollowedPaths(client, directory)) {
    const isInside = followed.startsWith(prefix);
    if (!isInside && !prefix.startsWith(directoryPrefix(followed))) continue;
    const below = isInside ? await listFew(client, directoryPrefix(followed)) : null;
    if (below === null) yield { kind: 'unchecked', followed };
    else paths.push(...below, ...(await selectFiles(client, [followed])));
  }
  return paths;
}

const isDocument = ({ path }: { readonly path: string }): boolean =>
  formatOfDocument(path) !== null;

const measure = ({ body, path }: OfferedFile): number => path.length + (body?.length ?? 0);

/** Returns `null` if the files exceed one offer. Those of a directory are valid only together. */
async function readOffer<File extends { readonly path: string }>(
  files: readonly File[],
  readBody: ReadBody<File>,
): Promise<OfferedFile[] | null> {
  if (files.length > limits.transactionOperationsMax) return null;
  const offered: OfferedFile[] = [];
  let bytesLeft = limits.valueBytesMax + limits.pathBytesMax;
  for (const file of files) {
    const one = { path: file.path, body: await readBody(file) };
    bytesLeft -= measure(one);
    if (bytesLeft < 0) return null;
    offered.push(one);
  }
  return offered;
}

function findCommonDirectory(files: readonly { readonly path: string }[]): string {
  const candidates = ancestorPaths((files[0]?.path ?? '/') as Path).toSorted(
    (a, b) => b.length - a.length,
  );
  const contains = (directory: string): boolean =>
    files.every(({ path }) => path.startsWith(directoryPrefix(directory)));
  return candidates.find(contains) ?? '/';
}

/**
 * Returns the paths at, above and below `directory` that programs follow. The documents of a glob are offered in
 * batches and may always be deleted, so it is left out.
 */
async function listFollowedPaths(client: Client, directory: string): Promise<string[]> {
  const programs = await listPrograms(client, directory);
  return [...new Set(programs.map(({ path }) => path))].filter((path) => !path.includes('*'));
}

/** Returns the paths that start with `prefix`, or `null` if they exceed one offer or cannot be listed. */
async function listFew(client: Client, prefix: string): Promise<string[] | null> {
  const paths: string[] = [];
  try {
    for await (const { path } of walkPrefix(client, prefix))
      if (paths.push(path) > limits.transactionOperationsMax) return null;
    return paths;
  } catch (error) {
    if (error instanceof ClusterError) return null;
    throw error;
  }
}

/** Deleting a missing file changes nothing. One that this client may not read counts as existing. */
async function selectFiles(client: Client, paths: readonly string[]): Promise<string[]> {
  const mayBeFile = async (path: string): Promise<boolean> => {
    try {
      return (await client.stat(path))?.kind === 'file';
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return true;
      throw error;
    }
  };
  const flags = await Promise.all(paths.map(mayBeFile));
  return paths.filter((_, i) => flags[i]);
}
