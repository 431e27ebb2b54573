import type { Command } from 'commander';
import { graceOption, lengthOption, timeoutOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { holdHelp } from './hold.ts';

export function addLockCommand(program: Command, act: Act): void {
  program
    .command('lock <name> <program...>')
    .usage('[options] <name> -- <program> [args]')
    .summary('run a program while holding a lock')
    .description(`Acquires the lock <name>, runs the program, and releases the lock when the program exits. <name> is either the path of a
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

${holdHelp}`)
    .option(
      '--try',
      'exit with status 122 instead of waiting if another process holds the lock; --timeout then defaults to 30s',
    )
    .option(
      '--min-hold <duration>',
      'hold the lock for at least this long, even if the program exits sooner',
    )
    .addOption(timeoutOption)
    .addOption(lengthOption)
    .addOption(graceOption)
    .action(act(async () => (await import('./lock.ts')).lock));
}

export function addLocksCommand(program: Command, act: Act): void {
  program
    .command('locks [name]')
    .summary('list lock holders, waiters and jobs')
    .description(`Prints one line for each holder and waiter, in queue order, for all locks below /lock or only for those at or below
<name>. <name> is a path, a glob or a bare name, as in "doozer lock". Read-write locks and semaphores can have several
holders. Elections are below /election, and the locks and elections of etcd clients below /etcd; "doozer locks /" reads
the whole tree. Plain locks named DIR/read and DIR/write cannot be told from a read-write lock on DIR.

  FOR      how long ago the lock was requested
  PROCESS  the contents of the lock file; "doozer lock" writes the host name and process id
  PROGRAM  on a terminal: the name, host and process id of the program that renews the lease, if its node knows them

If PROGRAM is incomplete, for example because a node does not respond in time, a warning on standard error says why.

A job of the library's "share" is one line, also without workers. A table of each worker's shards follows the list, and
one of the shards that need attention. If <name> is the job, that table has all shards. A shard is running, failing,
moving (the next owner waits for its task to return), over the limit, or has no owner. With --json, the line has
"job": "share", "shards": COUNT, "workers": [{"name": NAME, "shards": [ID]}], "unowned": [ID] and "details":
[{"name", "state", "worker", "since", "saved", "failures", "error"}].

The last table has the jobs of "schedule" and "once", with their last results and next times. "doozer jobs" tells more.
Here, a schedule is overdue also if it has no process. With --json, the line has "job": "schedule" or "once", "state", "schedule", "next" and
"last": {"due", "ended", "worker", "error"}. "givenUp" has the same form, for the latest time that never succeeded.

To take a lock from a holder, delete its file: doozer rm PATH

Exit status 1 if no lock is held.

With --json, each line is {"path": PATH, "held": BOOLEAN, "value": TEXT}; a value that is not UTF-8 is in "valueBase64".
"by": {"name": NAME, "address": ADDRESS, "time": TIME} is added if the requesting client is known, and "program": TEXT
if its program is. A damaged value has "unreadable": true instead.`)

    .action(act(async () => (await import('./locks.ts')).locks));
}

export function addElectCommand(program: Command, act: Act): void {
  program
    .command('elect <name> [program...]')
    .usage('[options] <name> [-- <program> [args]]')
    .summary('run a program as leader, or print the leader')
    .description(`Enters the election <name>, runs the program once elected, and resigns when the program exits. <name> is either the
path of a directory used only for this election, or a bare name, which means /election/<name>. Candidates are elected in
order of arrival. The leader publishes --value, or by default its host name and process id.

Without a program, prints the current leader's value and a newline. Exit status 1 if there is no leader.
With --json: {"path": PATH, "token": REV, "value": TEXT}; a value that is not UTF-8 is in "valueBase64".

The program's environment contains:
  DOOZER_LEADER_TOKEN  the fencing token, which is greater than that of every previous leader
  DOOZER_LEADER_PATH   the leader's file, whose creation revision is the token
  DOOZER_URI           the cluster

  doozer elect --value 10.0.0.1:80 web -- ./serve
  doozer elect web

${holdHelp.replace('as above', 'as "doozer help lock" shows')}`)
    .addOption(timeoutOption)
    .addOption(lengthOption)
    .addOption(graceOption)
    .option(
      '--value <text>',
      'the value that the leader publishes (default: host name and process id)',
    )
    .action(act(async () => (await import('./elect.ts')).elect));
}
