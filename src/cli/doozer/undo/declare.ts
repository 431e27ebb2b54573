import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import { backupKeyOption, fallbackBackupOption, messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

export function addUndoCommand(program: Command, act: Act): void {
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
"doozer run", and files with a lease, such as locks. Of the changes to files with a TTL, it undoes only those of commands
and the web view, and keeps each expiry. It rewinds a job only if <path> is the job's, or one below. It prints
the commands that finish an interrupted undo and that reverse it. Exit status 1: the plan was refused, it skipped a file
that it should have restored, or Kubernetes deleted restored objects again.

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
    .addOption(fallbackBackupOption)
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
    .action(act(async () => (await import('./run.ts')).runUndo, { outlivesReader: true }));
}
