import { backupKeyFlag, messageFlag } from '../arguments/shared-flags.ts';
import type { Subcommand } from '../subcommand.ts';

export const undo: Subcommand = {
  name: 'undo',
  outlivesReader: () => true,
  argumentNames: ['[path...]'],
  flags: [
    {
      name: 'to',
      valuePlaceholder: 'when',
      description:
        'the state to return to: "10 minutes ago", "2026-12-01 10:00", a revision, or etcd:REVISION',
    },
    {
      name: 'change',
      valuePlaceholder: 'id',
      description: 'undo only this change, such as 41:0a1b2c3d or 42-57',
    },
    {
      name: 'last',
      valuePlaceholder: null,
      description: 'undo your latest command that is not undone yet',
    },
    {
      name: 'force',
      valuePlaceholder: null,
      description: 'also restore the files that were changed again later',
    },
    {
      name: 'deleted',
      valuePlaceholder: null,
      description: 'only restore deleted files, and leave all existing ones alone',
    },
    {
      name: 'etcd-prefix',
      valuePlaceholder: 'prefix',
      description: 'select the etcd keys that start with this text; may be repeated',
    },
    {
      name: 'kubernetes-namespace',
      valuePlaceholder: 'name',
      description: 'select a Kubernetes namespace and all objects in it; may be repeated',
    },
    {
      name: 'skip-controller-check',
      valuePlaceholder: null,
      description: 'restore Kubernetes objects even if kube-controller-manager has not restarted',
    },
    {
      name: 'dry-run',
      valuePlaceholder: null,
      description: 'print the whole plan, and write nothing',
    },
    {
      name: 'yes',
      aliases: ['y'],
      valuePlaceholder: null,
      description: 'do not ask for confirmation',
    },
    {
      name: 'backup',
      valuePlaceholder: 'store',
      description: "the backup to read if the history is too short (default the node's own)",
    },
    { ...backupKeyFlag, description: 'the key that encrypts the backup' },
    messageFlag,
  ],
  summary: 'return files or etcd keys to an earlier state',
  help: `Undoes changes to the files at and below each <path>, which may also be a glob. The rest of the cluster is not affected.

With --to, restores the files that were deleted since then, reverts those that were overwritten, and deletes those that
were created. The old state comes from the history, or else from the backup. For etcd keys, write a revision as
etcd:REVISION or doozer:REVISION, because the two are counted separately.

Without --to, lists the recent changes: the command that made each, its --message, and whether it is undone. For clients
that do not name their changes, such as etcd's, the list guesses from their pauses. --change undoes one change, and skips the
files that were changed again later, unless those changes have been undone. --last chooses the latest command with your name
and address; repeat it to step further back. After a web edit or a forced undo, it shows the candidates instead.

The command prints its plan and asks before it writes, so a script needs --yes. It leaves alone /ctl, the records of
"doozer run", and files with a lease, such as locks. It prints the commands that finish an interrupted undo and that reverse
it. Exit status 1: another client wrote some files meanwhile, nothing could be undone with --change or --deleted, or
Kubernetes deleted restored objects again.

The plan hides likely secrets. If a program rejects the result as its configuration, the command only warns;
"doozer config rollback" writes nothing in that case.

With --json, each line of the plan is {"path", "action"}, where the action is restore, revert, delete, or skip with a
"reason". --dry-run adds "previous" and "body", or "previousBase64" and "bodyBase64", with any secrets.
Each line of the list is {"change",
"event", "files", "path", "by", "id", "guess", "deleted", "client", "command", "undoes", "undone", "message"}. A change
that both writes and deletes is preceded by a line, with "part": true, for its deletions.`,
  examples: [
    'doozer undo --last',
    'doozer undo /config',
    'doozer undo /config --change 41:0a1b2c3d',
    "doozer undo /config --to '10 minutes ago'",
    'doozer undo --etcd-prefix /app/ --to etcd:1200 --dry-run',
  ],
  run: async (context, paths) => (await import('../undo/run.ts')).runUndo(context, paths),
};
