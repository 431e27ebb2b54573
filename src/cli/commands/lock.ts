import { getDurationFlag, parseDurationOption } from '../arguments/durations.ts';
import { graceFlag, lengthFlag, timeoutFlag } from '../arguments/shared-flags.ts';
import {
  describeThisProcess,
  holdHelp,
  resolveHoldDirectory,
  runWithHold,
} from '../process/hold.ts';
import { defineCommand } from '../subcommand.ts';

/** The default `--timeout` with `--try`. */
const tryTimeoutMs = 30_000;

export const lock = defineCommand({
  name: 'lock',
  argumentNames: ['name', 'program...'],
  takesProgram: true,
  usage: '<name> -- <program> [args]',
  flags: [
    {
      name: 'try',
      valuePlaceholder: null,
      description:
        'exit with status 122 instead of waiting if another process holds the lock; --timeout then defaults to 30s',
    },
    {
      name: 'min-hold',
      valuePlaceholder: 'duration',
      description: 'hold the lock for at least this long, even if the program exits sooner',
      // `run` rejects a negative time, after it has checked the name.
      parse: (text, spelling) => {
        parseDurationOption(text, spelling);
        return text;
      },
    },
    timeoutFlag,
    lengthFlag,
    graceFlag,
  ],
  summary: 'run a program while holding a lock',
  help: `Acquires the lock <name>, runs the program, and releases the lock when the program exits. <name> is either the path of a
directory used only for this lock, or a bare name, which means /lock/<name>. Waiters acquire the lock in order of arrival.
A leased file at that path, with which a client of the HTTP API takes the lock, counts as a holder.

With --try, doozer exits with status 122 if the lock is taken, and says so only on a terminal or with --json. This crontab
line runs a job on only one of several machines:

  0 3 * * *  doozer lock --try --min-hold 5m backup -- ./backup.sh

Without --min-hold, a short job could finish before a machine with a late clock tries, and would then run twice. Choose a
time that is longer than the difference between the clocks, and shorter than the job's interval. A signal ends it early.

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
    const minHoldMs = getDurationFlag(context.flags, 'min-hold', { minMs: 0 }) ?? 0;
    // A cron job must not start hours late, when an outage ends.
    const timeoutMs = context.timeoutMs || (context.flags.try ? tryTimeoutMs : 0);
    return runWithHold({ ...context, timeoutMs }, words, {
      subcommand: 'lock',
      lockDescription: `lock "${directory}"`,
      envPrefix: 'DOOZER_LOCK',
      acquire: (client, options) =>
        client[context.flags.try ? 'tryLock' : 'lock'](directory, {
          ...options,
          body: describeThisProcess(),
        }),
      isTry: context.flags.try,
      release: (held) => held.release(),
      minHoldMs,
    });
  },
});
