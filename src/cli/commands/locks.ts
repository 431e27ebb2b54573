import { decodeUtf8, sanitiseProgramName } from '../../base/index.ts';
import type { WalkedFile } from '../../client/index.ts';
import { writtenByField } from '../../protocol/native/index.ts';
import { formatElapsed, formatTable } from '../operators/table.ts';
import { status } from '../output/cli-error.ts';
import { bytesField } from '../output/output.ts';
import { resolveHoldDirectory } from '../process/hold.ts';
import type { Subcommand } from '../subcommand.ts';

/** Matches the files that `client.lock` creates for holders and waiters. */
const lockFilePattern = /^(.*)\/[0-9]{16}$/;

export const locks: Subcommand = {
  name: 'locks',
  argumentNames: ['[name]'],
  summary: 'list lock holders and waiters',
  help: `Prints one line for each holder and waiter, in queue order, for all locks below /lock or only for the lock <name>.
<name> is a path or a bare name, as in "doozer lock".

  FOR      how long ago the lock was requested
  PROCESS  the contents of the lock file; "doozer lock" writes the host name and process id

To take a lock from its holder, delete its file: doozer del PATH -1

Exit status 1 if no lock is held.

With --json, each line is {"path": PATH, "held": BOOLEAN, "value": TEXT}; a value that is not UTF-8 is in "valueBase64".
"by": {"name": NAME, "address": ADDRESS, "time": TIME} is added if the requesting client is known.`,
  run: async ({ connect, isJson, printNotice, print }, [name]) => {
    const directory = name === undefined ? '/lock' : resolveHoldDirectory(name, '/lock');
    const client = await connect();
    const rows: string[][] = [];
    let last = '';
    let count = 0;
    for await (const file of client.walk(`${directory}/**`)) {
      const lock = lockFilePattern.exec(file.path)?.[1];
      if (lock === undefined) continue;
      const isHeld = lock !== last;
      last = lock;
      count++;
      if (isJson) {
        const value = bytesField('value', file.body);
        await print('', { path: file.path, held: isHeld, ...value, ...writtenByField(file.by) });
      } else rows.push(toRow(file, isHeld));
    }
    if (count === 0) {
      printNotice(`doozer: no locks are held below ${directory}`);
      return status.not;
    }
    if (!isJson)
      await print(formatTable([['PATH', 'STATE', 'FOR', 'PROCESS', 'BY'], ...rows]), null);
    return status.done;
  },
};

function toRow({ body, by, path }: WalkedFile, isHeld: boolean): string[] {
  return [
    path,
    isHeld ? 'held' : 'waits',
    formatElapsed(by ? Date.now() - by.time : null),
    sanitiseProgramName(decodeUtf8(body)) || '-',
    !by ? '-' : [by.name, by.address].filter((part) => part !== '').join(' at '),
  ];
}
