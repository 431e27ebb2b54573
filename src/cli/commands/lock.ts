import { folderOf, holdHelp, runUnder, whoAmI } from '../hold.ts';
import { graceFlag, lengthFlag, timeoutFlag } from '../shared-flags.ts';
import type { Verb } from '../verb.ts';

export const lock: Verb = {
  name: 'lock',
  args: ['name', 'program...'],
  usage: '<name> -- <program> [args]',
  flags: [timeoutFlag, lengthFlag, graceFlag],
  summary: 'run a program that only one may run',
  help: `Waits until nobody else has the lock <name>, runs the program, and lets the lock go when it ends. <name> is a
path, a folder of the lock's own, or a bare name, which means /lock/<name>. Those who wait get it in the order in which they came.

The program finds in its environment:
  DOOZER_LOCK_TOKEN  the fencing token: above that of everybody who had the lock before
  DOOZER_LOCK_PATH   the lock's file, which this token made
  DOOZER_URI         the cluster

  doozer lock deploy -- sh -c 'doozer txn <<END
  created $DOOZER_LOCK_PATH = $DOOZER_LOCK_TOKEN
  then
  set /deployed "v2"
  END'

${holdHelp}`,
  run: (context, [name = '', ...words]) => {
    const folder = folderOf(name, '/lock');
    return runUnder(context, words, {
      verb: 'lock',
      name: `lock "${folder}"`,
      prefix: 'DOOZER_LOCK',
      take: (client, options) => client.lock(folder, { ...options, body: whoAmI() }),
      release: (held) => held.release(),
    });
  },
};
