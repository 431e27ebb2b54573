import { type Command, Option } from 'commander';
import type { Act } from '../subcommand.ts';
import { addConfigCommand } from './config.ts';
import { byHelp, formatExamples } from './help-texts.ts';
import { atOption, backupKeyOption, messageOption } from './shared-options.ts';
import { collect } from './value-parsers.ts';

const backupOption = new Option(
  '--backup <store>',
  "the backup to read if the history is too short (default the node's own)",
);

export function addMainCommands(program: Command, act: Act): void {
  program.commandsGroup('Main commands:');

  addConfigCommand(program, act);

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
were created. If that deletes most of the files, it is refused. The old state comes from the history, or else from the
backup. For etcd keys, write a revision as etcd:REVISION or doozer:REVISION, because the two are counted separately.

Without --to, lists the recent changes: the command that made each, its --message, and whether it is undone. For clients
that do not name their changes, such as etcd's, the list guesses from their pauses. --change undoes one change, and skips the
files that were changed again later, unless those changes have been undone. --last chooses the latest command with your name
and address; repeat it to step further back. After a web edit or a forced undo, it shows the candidates instead.

The command prints its plan and asks before it writes, so a script needs --yes. It leaves alone /ctl, the records of
"doozer run", and files with a lease, such as locks. It prints the commands that finish an interrupted undo and that reverse
it. Exit status 1: the plan was refused, it skipped a file that it should have restored, or Kubernetes deleted restored
objects again.

The plan hides likely secrets. If a running program rejects the result as its configuration, the undo is refused.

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
    .option('--dry-run', 'print the whole plan, and write nothing')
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
committed, how many more voters can fail, and what to do next. A voter that does not respond counts as failed.
Tables of the members and their machines follow.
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
