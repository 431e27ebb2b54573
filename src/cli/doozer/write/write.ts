// Commands that write one file.
import { ClusterError, formatShellCommand } from '../../../base/index.ts';
import { type Client, del as deletion, put, sendAlone } from '../../../client/index.ts';
import { valueBytesMaxAt } from '../../../core/paths/index.ts';
import { isClusterPath } from '../../../operations/files/listing.ts';
import { parseRevisionArgument } from '../../kit/arguments/numbers.ts';
import { checkPathArgument } from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { checkDeletion, checkWithPrograms } from '../files/check-programs.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { deletePrefix, deleteTree } from '../rm/delete-tree.ts';
import type { Action, CommandContext } from '../subcommand.ts';

type WriteOptions = { readonly lease?: number };

export const add: Action<WriteOptions> = (context, [path = '']) => write(context, path, 0);

export const set: Action<WriteOptions> = async (context, [path = '', rev = '']) =>
  write(context, path, parseRevisionArgument(rev));

/** Writes standard input to the file at `path`. */
async function write(
  context: CommandContext<WriteOptions>,
  path: string,
  guard: number,
): Promise<undefined> {
  const {
    connect,
    options: { lease },
    print,
    terminal,
  } = context;
  checkPathArgument(path);
  const client = await connect();
  const body = await terminal.readInput(valueBytesMaxAt(path));
  if (body.length === 0 && !context.lifts('empty-value'))
    await checkEmptyBody(context, path, guard);
  await checkWithPrograms(context, [{ path }], () => body);
  const terms = { unchangedSince: guard, ...(lease !== undefined && { lease }) };
  const { revision } = await sendAlone(client, put(path, body, terms));
  await print(`${revision}\n`, { path, revision });
}

/**
 * Catches a failed command in a pipe, and `doozer set /port 8080` without input, where the value is taken as
 * the revision.
 *
 * @throws CliError unless `guard` shows that the caller has read the file.
 */
async function checkEmptyBody(context: CommandContext, path: string, guard: number): Promise<void> {
  if (guard === 0 || isClusterPath(path)) return;
  const file = await statIfAllowed(await context.connect(), path);
  const revision = file?.kind === 'file' ? file.revision : 0;
  if (guard === revision) return;
  const putCommand = formatShellCommand(['doozer', 'put', path, String(guard)]);
  const valueAdvice = guard === -1 ? '' : `to store ${guard}, run: ${putCommand}; `;
  const line = `Error: standard input is empty, so nothing was written; ${valueAdvice}for an empty file, add ${context.optionFor('empty-value')}`;
  throw guard !== -1 && guard < revision
    ? new CliError(`${line} (REV_MISMATCH)`, status.mismatch)
    : new CliError(line);
}

/**
 * Like `Client.stat`, but returns `undefined` if the client may not read the path. A client may have
 * permission to write a file but not to read it.
 */
export const statIfAllowed = (client: Client, path: string) =>
  client.stat(path).catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return undefined;
    throw error;
  });

type DelOptions = {
  readonly recursive?: boolean;
  readonly prefix?: boolean;
};

export const del: Action<DelOptions> = async (context, [path = '', rev = null]) => {
  if (context.options.prefix) {
    if (rev === null) return deletePrefix(context, path);
    throw new CliError('doozer: --prefix takes no revision', status.usage);
  }
  if (context.options.recursive) {
    return deleteTree(context, path, rev === null ? -1 : parseRevisionArgument(rev));
  }
  if (rev === null) {
    throw new CliError(
      'doozer: wrong number of arguments; use: doozer del [options] <path> <rev>, or "doozer rm <path>" for any revision',
      status.usage,
    );
  }
  const guard = parseRevisionArgument(rev);
  checkPathArgument(path);
  const client = await context.connect();
  await warnIfEtcdKey(context, path);
  await checkDeletion(context, [path], []);
  await sendAlone(client, deletion(path, { unchangedSince: guard }));
  return status.done;
};

export const touch: Action = async ({ connect }, [path = '']) => {
  checkPathArgument(path);
  const client = await connect();
  const file = await client.get(path);
  const terms = {
    unchangedSince: file?.revision ?? 0,
    ...(file?.lease ? { lease: file.lease } : {}),
  };
  await sendAlone(client, put(path, file?.body ?? '', terms));
};

export const nop: Action = async ({ connect }) => {
  const client = await connect();
  await client.nop();
};
