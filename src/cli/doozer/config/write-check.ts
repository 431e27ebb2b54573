// Lets the programs that follow a configuration reject the writes of commands other than `doozer config`.
import { ClusterError, limits, TransactionSplitter } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { formatOfDocument } from '../../../core/documents/index.ts';
import { ancestorPaths, type Path } from '../../../core/paths/index.ts';
import { type ConfigQuery, findObjection, formatPrograms } from '../../../protocol/native/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { directoryPrefix, walkPrefix } from '../files/listing.ts';
import type { CommandContext } from '../subcommand.ts';
import { formatFindings, hasRejection, isSilent, listPrograms, toStatusQuery } from './programs.ts';

type OfferedFile = ConfigQuery['files'][number];
type ReadBody<File> = (file: File) => Promise<OfferedFile['body']> | OfferedFile['body'];

type CheckOptions = {
  /** Completes "To write it anyway, ". */
  readonly remedy?: string;
  /** Gives the programs of a directory as much time as those of a document. */
  readonly isPatient?: boolean;
};

const isDocument = ({ path }: { readonly path: string }): boolean =>
  formatOfDocument(path) !== null;

/**
 * Offers a change to the programs that follow its files. Most files that are no documents have no such program,
 * so their check is brief.
 *
 * @throws CliError if a program rejects the change or cannot check it, unless the command line lifts that doubt.
 * A command that ignores rejections makes no check.
 */
export async function checkWithPrograms<File extends { readonly path: string }>(
  context: CommandContext,
  files: readonly File[],
  readBody: ReadBody<File>,
  options: CheckOptions = {},
): Promise<void> {
  if (context.lifts('rejected')) return;
  const splitter = new TransactionSplitter<OfferedFile>();
  const patient = { ...options, isPatient: true };
  for (const file of files.filter(isDocument)) {
    const offered = { path: file.path, body: await readBody(file) };
    const share = { operationCount: 1, bytes: measure(offered) };
    await offer(context, splitter.add(offered, share), patient);
  }
  await offer(context, splitter.takeBatch(), patient);

  const others = files.filter((file) => !isDocument(file));
  const whole = await readOffer(others, readBody);
  if (whole !== null) return offer(context, whole, options);
  for (const followed of await listFollowedPaths(context, findCommonDirectory(others))) {
    const own = others.filter(({ path }) => `${path}/`.startsWith(directoryPrefix(followed)));
    const part = await readOffer(own, readBody);
    if (part !== null) await offer(context, part, options);
    // Only a value below /etcd exceeds an offer by itself. Commands such as `put` lack the doubt `unchecked`.
    else if (files.length === 1)
      throw createUncheckedError(
        followed,
        options.remedy ?? `add ${context.optionFor('rejected')}`,
      );
    else refuseUnchecked(context, followed);
  }
}

/** Like `checkWithPrograms`, for the deletion of those of `paths` that exist, and of the files below `prefixes`. */
export async function checkDeletion(
  context: CommandContext,
  paths: readonly string[],
  prefixes: readonly string[],
): Promise<void> {
  if (context.lifts('rejected')) return;
  const client = await context.connect();
  const deleted = new Set(await selectFiles(client, paths));
  for (const prefix of prefixes) {
    const listed = (await listFew(client, prefix)) ?? (await listFollowedFiles(context, prefix));
    for (const path of listed) deleted.add(path);
  }
  const files = Array.from(deleted, (path) => ({ path }));
  await checkWithPrograms(context, files, () => null);
}

async function offer(
  context: CommandContext,
  files: readonly OfferedFile[],
  { isPatient = false, remedy = `add ${context.optionFor('rejected')}` }: CheckOptions,
): Promise<void> {
  if (files.length === 0) return;
  const { floor: revision } = await context.connect();
  const waitMs = isPatient ? limits.configSurveyMs : limits.configBriefWaitMs;
  const query = { files, isOffer: true, revision, waitMs };
  // Most files have no program, so a script on a busy machine would print this for nothing.
  const warnIfLate = ({ code }: ClusterError): void => {
    if (code === 'ERR_TIMEOUT' && context.terminal.isOutputTty)
      context.printNotice(
        'doozer: warning: the node did not respond in time, so no running program has checked the change; "doozer config status" shows what they use',
      );
  };
  const result = { programs: await listPrograms(context, query, warnIfLate), unchecked: [] };
  if (hasRejection(result))
    throw new CliError(
      `not written: ${findObjection(result)}${formatFindings(result)}\nTo write it anyway, ${remedy}`,
      status.not,
    );
  const silent = result.programs.filter(isSilent);
  if (silent.length > 0)
    context.printNotice(
      `doozer: warning: not checked by ${formatPrograms(silent)}, which did not respond in time; "doozer config status" shows what the programs use`,
    );
}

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

function refuseUnchecked({ lifts, optionFor }: CommandContext, followed: string): void {
  if (!lifts('unchecked')) throw createUncheckedError(followed, `add ${optionFor('unchecked')}`);
}

const createUncheckedError = (followed: string, remedy: string): CliError =>
  new CliError(
    `not written: a running program follows ${followed}, and cannot check a change that exceeds ${limits.transactionOperationsMax} files or 1 MiB, or whose files cannot be listed\nTo write it anyway, ${remedy}`,
    status.not,
  );

function findCommonDirectory(files: readonly { readonly path: string }[]): string {
  const candidates = ancestorPaths((files[0]?.path ?? '/') as Path).toSorted(
    (a, b) => b.length - a.length,
  );
  const contains = (directory: string): boolean =>
    files.every(({ path }) => path.startsWith(directoryPrefix(directory)));
  return candidates.find(contains) ?? '/';
}

/** Returns the paths at, above and below `directory` that programs follow. */
async function listFollowedPaths(context: CommandContext, directory: string): Promise<string[]> {
  let isLate = false;
  const brief = await listPrograms(context, toStatusQuery([directory], 0, 0), ({ code }) => {
    isLate = code === 'ERR_TIMEOUT';
  });
  // A busy machine must not let a large change through. Any wait makes the query patient.
  const programs = isLate ? await listPrograms(context, toStatusQuery([directory], 0, 1)) : brief;
  return [...new Set(programs.map(({ path }) => path))];
}

/** A tree may be too large to list, whereas its configurations are small. */
async function listFollowedFiles(context: CommandContext, prefix: string): Promise<string[]> {
  const client = await context.connect();
  const directory = prefix.slice(0, prefix.lastIndexOf('/')) || '/';
  const paths: string[] = [];
  for (const followed of await listFollowedPaths(context, directory)) {
    const isInside = followed.startsWith(prefix);
    if (!isInside && !prefix.startsWith(directoryPrefix(followed))) continue;
    const below = isInside ? await listFew(client, directoryPrefix(followed)) : null;
    if (below === null) refuseUnchecked(context, followed);
    else paths.push(...below, ...(await selectFiles(client, [followed])));
  }
  return paths;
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
