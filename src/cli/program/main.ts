import { type Command, Option } from 'commander';
import { limits } from '../../base/index.ts';
import { holdHelp } from '../process/hold.ts';
import type { Act } from '../subcommand.ts';
import { burstDelaysMax } from '../watch-bursts.ts';
import { addConfigCommand } from './config.ts';
import {
  byHelp,
  checkHelp,
  fileJsonHelp,
  formatExamples,
  globAndRecordHelp,
  reconnectHelp,
} from './help-texts.ts';
import {
  atOption,
  backupKeyOption,
  graceOption,
  leaseOption,
  lengthOption,
  messageOption,
  prefixOption,
  revisionOption,
  skipCheckOption,
  timeoutOption,
  yesOption,
} from './shared-options.ts';
import { collect, parseDurationValue, parseWholeOption } from './value-parsers.ts';

const backupOption = new Option(
  '--backup <store>',
  "the backup to read if the history is too short (default the node's own)",
);

export function addMainCommands(program: Command, act: Act): void {
  program.commandsGroup('Main commands:');

  program
    .command('put <path> [value]')
    .usage('[options] <path> [value | @file | -]')
    .summary('write a file')
    .description(`Writes <value> to the file at <path>, exactly as given and without adding a newline. @FILE reads the value from a local
file, and "-" or no value reads standard input. Write "@@" for a value that starts with "@", and put "--" before one
that starts with "-" and is not a number. A value can have up to 1 MiB.

Empty standard input is rejected, because a variable was probably unset, or a command failed. For an empty file, pass ''.

${checkHelp}

Prints the new revision. With --json: {"path": PATH, "revision": REV}. Exit status 1 if a condition is not met.`)
    .option(
      '--if-revision <rev>',
      'write only if the file was last written at this revision; 0 means that it must not exist',
      parseWholeOption,
    )
    .option('--if-absent', 'write only if the file does not exist')
    .option(
      '--ttl <duration>',
      'delete the file after this time (1s to 24h), unless it is written again; a bare number is seconds',
    )
    .addOption(leaseOption)
    .addOption(skipCheckOption)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer put /config/colour blue',
        'doozer put /config/logo @logo.png',
        'doozer put /config/colour green --if-revision 41',
        'doozer put /maintenance on --ttl 10m',
      ]),
    )
    .action(act(async () => (await import('../commands/put.ts')).put));

  program
    .command('cat <path...>')
    .summary('print files')
    .description(`Prints the body of each file, byte for byte and all as of one revision. On a terminal, each body ends with a newline.
A missing file is reported on standard error, and the exit status is then 1.

${fileJsonHelp}
${byHelp}`)
    .option('--rev <rev>', 'read the files as they were at this revision', parseWholeOption)
    .addHelpText(
      'after',
      formatExamples(['doozer cat /config/colour', 'doozer cat /config/logo >logo.png']),
    )
    .action(act(async () => (await import('../commands/read.ts')).cat));

  program
    .command('ls [path]')
    .summary('list a directory')
    .description(`Prints the names in the directory <path> (default /), one per line, in byte order and all as of one revision. The name
of a directory ends with a slash. Exit status 1 if <path> does not exist.

With --long, a line has the revision, the size in bytes, the name and, if known, the client that wrote the file and
when. A directory has "-" and its number of entries. With --json, each line is as for "doozer stat".
${byHelp}`)
    .option('-l, --long', "also print each file's revision, size and author")
    .addHelpText('after', formatExamples(['doozer ls /config', 'doozer ls -l /config']))
    .action(act(async () => (await import('../commands/ls.ts')).ls));

  program
    .command('rm <path...>')
    .summary('delete files or directories')
    .description(`Deletes each <path> in turn. Exit status 1 if one does not exist, unless --force is given.

A directory needs --recursive, which asks for confirmation on a terminal and prints the command that undoes the deletion.
An empty variable may produce "/" or a trailing slash, so these need that confirmation or --yes, even with --force. Up to
${limits.transactionOperationsMax} files of a directory are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1. --recursive never deletes files in /ctl.

${checkHelp} --recursive checks nothing.

With --json, prints {"path": PATH, "deleted": COUNT, "changed": [PATH...]} for each path.`)
    .option('-r, --recursive', 'delete directories and everything below them')
    .option(
      '-f, --force',
      'ignore missing paths and the objections of programs, and never ask for confirmation',
    )
    .option('-y, --yes', 'like --force, and also confirm "/" or a trailing slash')
    .option(
      '--if-revision <rev>',
      'delete one file only if it was last written at this revision',
      parseWholeOption,
    )
    .addOption(messageOption)
    .addHelpText('after', formatExamples(['doozer rm /config/colour', 'doozer rm -r /config/old']))
    .action(act(async () => (await import('../commands/rm.ts')).rm, { outlivesReader: true }));

  program
    .command('watch <glob> [program...]')
    .usage('[options] <glob> [-- <program> [args]]')
    .summary('print changes as they happen, or run a program for each')
    .description(`Prints a record for every change to a file that matches <glob>, from the current revision until it is interrupted.
If the connected node fails, the command continues on another one without missing or repeating a record.
${reconnectHelp}

With --revision, starts at that revision, which may be anywhere in the retained history. The command fails with TOO_LATE if a
revision has been compacted, which can also happen while no node is reachable. Standard error then shows the last
revision printed and the oldest one available. Read the current state again, and watch from there.

With --initial, first prints a set record for each existing file.

With a program, runs it once for each later change instead of printing a record: one at a time, in order, and also after
a run has failed. A signal is passed to the running program and ends the watch, and a second signal kills the program.
The path of a directory then stands for all files below it. --initial adds one run at the start, which gets the path and
the value if <glob> is one existing file.

A run that hangs delays all later ones, so doozer reports it after a minute. With --run-timeout, the program and its
descendants get SIGTERM after that time instead, and SIGKILL after --grace. The watch continues with the next change.

With --per-transaction, the program runs only for the last change of each transaction or import. With --debounce, it
runs only for the last change of a burst, which never ends within a transaction. While changes continue, it runs after every ${burstDelaysMax}
times the duration. Changes during a run, including that of --initial, cause a later run.

The program's environment contains:
  DOOZER_WATCH_PATH      the path of the file
  DOOZER_WATCH_EVENT     set or del, or initial for the run of --initial
  DOOZER_WATCH_REVISION  the revision of the change
  DOOZER_WATCH_VALUE     the new body, if it is text of at most 64 KiB
  DOOZER_URI             the cluster

${globAndRecordHelp}`)
    .addOption(revisionOption)
    .addOption(prefixOption)
    .option('--initial', 'first print the existing files, or run the program once')
    .option(
      '--per-transaction',
      'run the program once for a transaction or import, with its last change',
    )
    .option(
      '--debounce <duration>',
      'run the program once per burst of changes, when none has followed for this time',
    )
    .option(
      '--run-timeout <duration>',
      'terminate a run of the program that takes longer than this (default no limit)',
    )
    .option(
      '--grace <duration>',
      'how long the program has to exit after --run-timeout before it is killed (default 5s)',
      parseDurationValue,
    )
    .addHelpText(
      'after',
      formatExamples([
        "doozer watch '/config/**'",
        'doozer watch /config/nginx --initial --debounce 1s -- nginx -s reload',
      ]),
    )
    .action(act(async () => (await import('../commands/watch.ts')).watch));

  addConfigCommand(program, act);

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
    .action(act(async () => (await import('../commands/lock.ts')).lock));

  program
    .command('history <path>')
    .summary('show who changed what, and when')
    .description(`Prints every retained change at or below <path>, oldest first, with its time, revision, operation and client. <path> may
also be a glob, as in "doozer history '/config/*'". If it is a configuration document, a terminal also shows the changed
settings, without likely secrets, and the change's message.

--by selects the changes of one client, by name or address. --since selects those after a time: 1h, 2d, or a timestamp
such as "2026-12-01 10:00".

With --at, prints the file as it was at a revision, a timestamp, or a time ago such as 1h. For a glob, prints the paths
that existed then. It reads the backup if the history is too short. Write an etcd revision as etcd:REVISION. To return files to an earlier state, use "doozer undo".

  doozer history --at 41 /config/db
  doozer history --json --at 1h '/config/**'

The nodes' --history sets how much history is retained, by default a day. Standard error shows the oldest revision and its time.

With --json, prints one line per change, in the format of "doozer watch". For a document, it adds "settings" and "message".
An old version of a busy file may lack "body".
${byHelp}`)
    .addOption(atOption)
    .option(
      '--by <name>',
      'show only changes by the client with this name or address; may be repeated',
      collect,
      [],
    )
    .option(
      '--since <time>',
      'show only changes since this time: 1h, 17:29, yesterday, or "2026-12-01 10:00"',
    )
    .addOption(backupOption)
    .addOption(backupKeyOption)
    .action(act(async () => (await import('../commands/history.ts')).history));

  program
    .command('undo [path...]')
    .summary('return files or etcd keys to an earlier state')
    .description(`Undoes changes to the files at and below each <path>, which may also be a glob. The rest of the cluster is not affected.

With --to, restores the files that were deleted since then, reverts those that were overwritten, and deletes those that
were created. If that deletes most of the files, it needs --force. The old state comes from the history, or else from the
backup. For etcd keys, write a revision as etcd:REVISION or doozer:REVISION, because the two are counted separately.

Without --to, lists the recent changes: the command that made each, its --message, and whether it is undone. For clients
that do not name their changes, such as etcd's, the list guesses from their pauses. --change undoes one change, and skips the
files that were changed again later, unless those changes have been undone. --last chooses the latest command with your name
and address; repeat it to step further back. After a web edit or a forced undo, it shows the candidates instead.

The command prints its plan and asks before it writes, so a script needs --yes. It leaves alone /ctl, the records of
"doozer run", and files with a lease, such as locks. It prints the commands that finish an interrupted undo and that reverse
it. Exit status 1: the plan was refused, it skipped a file that it should have restored, or Kubernetes deleted restored
objects again.

The plan hides likely secrets. If a running program rejects the result as its configuration, the undo needs --force.

With --json, each line of the plan is {"path", "action"}, where the action is restore, revert, delete, or skip with a
"reason". --dry-run adds "previous" and "body", or "previousBase64" and "bodyBase64", with any secrets.
Each line of the list is {"change",
"event", "files", "path", "by", "id", "guess", "deleted", "client", "command", "undoes", "undone", "message"}. A change
that both writes and deletes is preceded by a line, with "part": true, for its deletions.`)
    .option(
      '--to <when>',
      'the state to return to: "10 minutes ago", "2026-12-01 10:00", a revision, or etcd:REVISION',
    )
    .option('--change <id>', 'undo only this change, such as 41:0a1b2c3d or 42-57')
    .option('--last', 'undo your latest command that is not undone yet')
    .option(
      '--force',
      'also restore the files that were changed again later, and accept a plan that deletes most files or that a program rejects',
    )
    .option('--deleted', 'only restore deleted files, and leave all existing ones alone')
    .option(
      '--etcd-prefix <prefix>',
      'select the etcd keys that start with this text; may be repeated',
      collect,
      [],
    )
    .option(
      '--kubernetes-namespace <name>',
      'select a Kubernetes namespace and all objects in it; may be repeated',
      collect,
      [],
    )
    .option(
      '--skip-controller-check',
      'restore Kubernetes objects even if kube-controller-manager has not restarted',
    )
    .option('--dry-run', 'print the whole plan, and write nothing')
    .addOption(yesOption)
    .addOption(backupOption)
    .addOption(backupKeyOption)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer undo --last',
        'doozer undo /config',
        'doozer undo /config --change 41:0a1b2c3d',
        "doozer undo /config --to '10 minutes ago'",
        'doozer undo --etcd-prefix /app/ --to etcd:1200 --dry-run',
      ]),
    )
    .action(act(async () => (await import('../undo/run.ts')).runUndo, { outlivesReader: true }));

  program
    .command('status')
    .summary('print the health of the cluster')
    .description(`Queries all members in parallel, with a timeout of two seconds each. The summary shows whether writes are being
committed, how many more voters can fail, and what to do next. Tables of the members and their machines follow.
The last lines show how much of each quota the data uses. During a secret rotation, the summary also lists the
clients that still use the old secret. It also counts the programs that reject their stored configuration, says what
clients without a secret may do, and names replicas that have disappeared without a clean stop. These do not affect the
exit status, unless such a replica is seen running. Nor do warnings, which concern single applications or routes.

Exit status 0: healthy. 1: working, but needs attention, because a member is unresponsive or lagging, a slot is empty,
there are too few voters, a disk is slow, an alarm is raised, a member or replica is not ready, an access or route
file is invalid, or a program of "doozer run --one" waits for a choice. 2: writes fail, because no leader can serve, too
few voters keep up, no node responds, or a quota is reached.

  STATE   "ready", or the reason that the member's /readyz gives
  LAG     the number of committed entries that the member is behind
  HEARD   the time since the leader last heard from the member
  FREE    the free space on its disk
  DATA    the size of its data directory
  SYNC    the recent time to sync its log to disk
  CLOCK   how far its clock is ahead of most members' clocks
  BEHIND  the maximum age of a replica's state; each replica is listed below its source

The last table divides DATA into the LIVE data, its HISTORY, the LOG, DEAD values whose space is not freed yet,
LEFTOVER copies of earlier data, and OTHER files. HELD is in addition to DATA: deleted files that are open for readers.
A terminal shows that table only with --all, with an alarm about disk space, or if there are leftover copies.

With --json: one object with "cluster", "verdict", "why", "writes", "sinceCommitMs", "failureTolerance", "problems", "leader",
"isLeaderHidden", "term", "commitIndex", "revision", "changePending", "emptySlots", "upgradeWaits", "upgradeBlockers", "members", "replicas",
"missingReplicas", "oldSecrets", "optionalSecurity", "openAccess", "memory", "disk", "shortEtcdHistoryMs", "etcdMirror",
"configRejections" and "warnings".`)
    .option('--all', 'on a terminal, always show what the data directories contain')
    .action(
      act(async () => (await import('../commands/cluster/status.ts')).clusterStatus, {
        isForOperators: true,
      }),
    );

  program
    .command('members')
    .summary('list the members of the cluster')
    .description(`Prints one line per member: id, address, role (leader, voter, spare, parked) and slot, or "-" for none. A parked spare
votes again only if it is promoted explicitly. Unresponsive members are reported on standard error.

With --json, each line is {"node": ID, "address": ADDRESS, "part": PART, "slot": SLOT or null}.`)

    .action(
      act(async () => (await import('../commands/cluster/members.ts')).members, {
        isForOperators: true,
      }),
    );
}
