import { describeThisProcess, holdHelp, resolveHoldDirectory, runWithHold } from '../hold.ts';
import { graceFlag, lengthFlag, timeoutFlag } from '../shared-flags.ts';
import type { Subcommand } from '../subcommand.ts';

export const lock: Subcommand = {
  name: 'lock',
  args: ['name', 'program...'],
  hasProgram: true,
  usage: '<name> -- <program> [args]',
  flags: [timeoutFlag, lengthFlag, graceFlag],
  summary: 'run a program while holding a lock',
  help: `Acquires the lock <name>, runs the program, and releases the lock when the program exits. <name> is either the path of a
directory used only for this lock, or a bare name, which means /lock/<name>. Waiters acquire the lock in order of arrival.

The program's environment contains:
  DOOZER_LOCK_TOKEN  the fencing token, which is greater than that of every previous holder
  DOOZER_LOCK_PATH   the lock's file, whose creation revision is the token
  DOOZER_URI         the cluster

  doozer lock deploy -- sh -c 'doozer txn <<END
  created $DOOZER_LOCK_PATH = $DOOZER_LOCK_TOKEN
  then
  set /deployed "v2"
  END'

${holdHelp}`,
  run: (context, [name = '', ...words]) => {
    const directory = resolveHoldDirectory(name, '/lock');
    return runWithHold(context, words, {
      verb: 'lock',
      name: `lock "${directory}"`,
      prefix: 'DOOZER_LOCK',
      take: (client, options) =>
        client.lock(directory, { ...options, body: describeThisProcess() }),
      release: (held) => held.release(),
    });
  },
};
