// Commands that write one file.

import { ClusterError, formatShellCommand, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { valueBytesMaxAt } from '../../core/paths/index.ts';
import { parseRevisionArgument } from '../arguments/numbers.ts';
import { checkPathArgument } from '../arguments/path-argument.ts';
import { leaseFlag, messageFlag, prefixFlag, yesFlag } from '../arguments/shared-flags.ts';
import { checkHelp, checkWithPrograms, skipCheckFlag } from '../config/programs.ts';
import { deletePrefix, deleteTree } from '../files/delete-tree.ts';
import { isClusterPath } from '../files/listing.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type CommandContext, defineCommand, type Subcommand } from '../subcommand.ts';

export const add = defineCommand({
  name: 'add',
  argumentNames: ['path'],
  flags: [leaseFlag, skipCheckFlag, messageFlag],
  summary: 'create a file from standard input',
  examples: ['printf blue | doozer add /config/colour'],
  help: `Reads the body from standard input and writes it to a new file at <path>. Fails with REV_MISMATCH and exit status 1 if
the file exists. A body of more than 1 MiB is rejected before anything is sent.

${checkHelp}

With --lease, the file is deleted when that lease ends.
Prints the new revision. With --json: {"path": PATH, "revision": REV}.`,
  run: (context, [path = '']) => write(context, path, 0),
});

export const set = defineCommand({
  name: 'set',
  argumentNames: ['path', 'rev'],
  flags: [leaseFlag, skipCheckFlag, messageFlag],
  summary: 'write a file from standard input, if it is unchanged',
  examples: ['printf green | doozer set /config/colour 41'],
  help: `Reads the body from standard input and writes it to the file at <path>, if the file's revision is <rev> or less.
With <rev> 0 the file must not exist; -1 matches any revision. Fails with REV_MISMATCH and exit status 1 if the file
has changed since <rev>.

Empty input is rejected, because the command before it may have failed, or <rev> may be meant as the body. It is accepted
below /ctl, and if <rev> is 0 or exactly the file's revision.
A body of more than 1 MiB is rejected before anything is sent.

${checkHelp}

With --lease, the file is deleted when that lease ends.
Prints the new revision. With --json: {"path": PATH, "revision": REV}.`,
  run: async (context, [path = '', rev = '']) => write(context, path, parseRevisionArgument(rev)),
});

/** Writes standard input to the file at `path`. */
async function write(
  context: CommandContext<[typeof leaseFlag]>,
  path: string,
  guard: number,
): Promise<undefined> {
  const {
    connect,
    flags: { lease },
    print,
    terminal,
  } = context;
  checkPathArgument(path);
  const client = await connect();
  const body = await terminal.readInput(valueBytesMaxAt(path));
  if (body.length === 0) await checkEmptyBody(client, path, guard);
  await checkWithPrograms(context, [{ path }], () => body);
  const revision = await client.set(path, body, guard, lease === null ? {} : { lease });
  await print(`${revision}\n`, { path, revision });
}

/**
 * Catches a failed command in a pipe, and `doozer set /port 8080` without input, where the value is taken as
 * the revision.
 *
 * @throws CliError unless `guard` shows that the caller has read the file.
 */
async function checkEmptyBody(client: Client, path: string, guard: number): Promise<void> {
  if (guard === 0 || isClusterPath(path)) return;
  const file = await statIfAllowed(client, path);
  const revision = file?.kind === 'file' ? file.revision : 0;
  if (guard === revision) return;
  const formatPut = (value: string): string => formatShellCommand(['doozer', 'put', path, value]);
  const valueAdvice = guard === -1 ? '' : `to store ${guard}, run: ${formatPut(String(guard))}; `;
  const line = `Error: standard input is empty, so nothing was written; ${valueAdvice}for an empty file, run: ${formatPut('')}`;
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

export const del = defineCommand({
  name: 'del',
  outlivesReader: () => true,
  argumentNames: ['path', '[rev]'],
  usage: '<path> <rev>',
  flags: [
    {
      name: 'recursive',
      valuePlaceholder: null,
      description: 'also delete everything below the path',
    },
    prefixFlag,
    yesFlag,
    skipCheckFlag,
    messageFlag,
  ],
  summary: 'delete a file, if it is unchanged',
  examples: ['doozer del /config/colour 41'],
  help: `Deletes the file at <path>, if its revision is <rev> or less; -1 matches any revision. Fails with REV_MISMATCH and exit
status 1 if the file has changed since <rev>. A missing file is not an error.

With --recursive, as in "doozer del --recursive /config/old", deletes everything at and below <path>, except in /ctl. It
shows the number of files and asks for confirmation, unless --yes is given. <rev> is optional; if given, no file may be
newer. Up to ${limits.transactionOperationsMax} files are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1.

--prefix deletes every file whose path starts with <path>, so /app also selects /apple. It asks for confirmation on a
terminal. In a script, a prefix that ends in a slash needs --yes, because an empty variable may have produced it. Both
options print the command that undoes the deletion.

With --json, --recursive and --prefix print {"path": PATH, "deleted": COUNT, "changed": [PATH...]}.`,
  run: async (context, [path = '', rev = null]) => {
    if (context.flags.prefix) {
      if (rev === null) return deletePrefix(context, path);
      throw new CliError('doozer: --prefix takes no revision', status.usage);
    }
    if (context.flags.recursive) {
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
    await checkWithPrograms(context, [{ path }], () => null);
    await client.delete(path, guard);
    return status.done;
  },
});

export const touch = defineCommand({
  name: 'touch',
  argumentNames: ['path'],
  flags: [messageFlag],
  summary: 'give a file a new revision',
  help: `Rewrites the file at <path> with its current body and lease, which notifies its watchers. A missing file is created
empty. Fails with REV_MISMATCH and exit status 1 if another client writes the file at the same time.`,
  run: async ({ connect }, [path = '']) => {
    checkPathArgument(path);
    const client = await connect();
    const file = await client.get(path);
    const terms = file?.lease ? { lease: file.lease } : {};
    await client.set(path, file?.body ?? new Uint8Array(0), file?.revision ?? 0, terms);
  },
});

export const nop: Subcommand = {
  name: 'nop',
  argumentNames: [],
  summary: 'advance the revision without changing any file',
  help: 'Advances the revision by one without changing any file. Prints nothing.',
  run: async ({ connect }) => {
    const client = await connect();
    await client.nop();
  },
};
