import {
  ClusterError,
  decodeUtf8,
  sanitiseProgramName,
  truncateForMessage,
} from '../../base/index.ts';
import type { WalkedFile } from '../../client/index.ts';
import { compileGlob, pathSyntaxHint } from '../../core/paths/index.ts';
import { formatClient, writtenByField } from '../../protocol/native/index.ts';
import { findLocks } from '../operators/find-locks.ts';
import { findPrograms } from '../operators/lock-programs.ts';
import { formatElapsed, formatTable } from '../operators/table.ts';
import { status } from '../output/cli-error.ts';
import { bytesField } from '../output/output.ts';
import { resolveHoldDirectory } from '../process/hold.ts';
import type { Subcommand } from '../subcommand.ts';

export const locks: Subcommand = {
  name: 'locks',
  argumentNames: ['[name]'],
  summary: 'list lock holders and waiters',
  help: `Prints one line for each holder and waiter, in queue order, for all locks below /lock or only for those at or below
<name>. <name> is a path, a glob or a bare name, as in "doozer lock". Read-write locks and semaphores can have several
holders. Elections are below /election, and the locks and elections of etcd clients below /etcd; "doozer locks /" reads
the whole tree. Plain locks named DIR/read and DIR/write cannot be told from a read-write lock on DIR.

  FOR      how long ago the lock was requested
  PROCESS  the contents of the lock file; "doozer lock" writes the host name and process id
  PROGRAM  on a terminal: the name, host and process id of the program that renews the lease, if its node knows them

If PROGRAM is incomplete, for example because a node does not respond in time, a warning on standard error says why.

To take a lock from a holder, delete its file: doozer del PATH -1

Exit status 1 if no lock is held.

With --json, each line is {"path": PATH, "held": BOOLEAN, "value": TEXT}; a value that is not UTF-8 is in "valueBase64".
"by": {"name": NAME, "address": ADDRESS, "time": TIME} is added if the requesting client is known, and "program": TEXT
if its program is.`,
  run: async ({ connect, isJson, printNotice, print, terminal }, [name]) => {
    const directory = name === undefined ? '/lock' : parseSelection(name);
    const client = await connect();
    const entries = await findLocks(client, directory);
    // Scripts parse the columns of a piped table.
    const programs = isJson || terminal.isOutputTty ? await findPrograms(client, entries) : null;
    const programByPath = programs?.programByPath;
    const rows = [['PATH', 'STATE', 'FOR', 'PROCESS', 'BY', ...(programByPath ? ['PROGRAM'] : [])]];
    for (const { file, isHeld } of entries) {
      const program = programByPath?.get(file.path);
      if (isJson) {
        const value = bytesField('value', file.body);
        await print('', {
          path: file.path,
          held: isHeld,
          ...value,
          ...writtenByField(file.by),
          ...(program && { program }),
        });
      } else rows.push([...toRow(file, isHeld), ...(programByPath ? [program ?? '-'] : [])]);
    }
    if (entries.length === 0) {
      const advice = directory === '/' ? '' : '; "doozer locks /" lists all locks and elections';
      printNotice(`doozer: no locks are held below ${directory}${advice}`);
      return status.not;
    }
    if (!isJson) await print(formatTable(rows), null);
    if (programs?.shortfall) printNotice(`doozer: warning: ${programs.shortfall}`);
    return status.done;
  },
};

/** Returns the path or glob that a name selects. @throws ERR_BAD_GLOB */
function parseSelection(name: string): string {
  const selection = resolveHoldDirectory(name, '/lock').replace(/(?<=.)\/$/, '');
  if (compileGlob(selection) !== null) return selection;
  throw new ClusterError(
    'ERR_BAD_GLOB',
    `Invalid lock name ${JSON.stringify(truncateForMessage(name))}: give a name such as "deploy", a path or a glob; ${pathSyntaxHint}`,
  );
}

function toRow({ body, by, path }: WalkedFile, isHeld: boolean): string[] {
  return [
    path,
    isHeld ? 'held' : 'waits',
    formatElapsed(by ? Date.now() - by.time : null),
    sanitiseProgramName(decodeUtf8(body)) || '-',
    !by ? '-' : formatClient(by),
  ];
}
