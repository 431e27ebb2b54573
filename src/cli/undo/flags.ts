import type { Flag } from '../arguments/flags.ts';
import { backupKeyFlag, messageFlag } from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const undoFlags = [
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
    description:
      'also restore the files that were changed again later, and accept a plan that deletes most files or that a program rejects',
  },
  {
    name: 'deleted',
    valuePlaceholder: null,
    description: 'only restore deleted files, and leave all existing ones alone',
  },
  {
    name: 'etcd-prefix',
    valuePlaceholder: 'prefix',
    isRepeatable: true,
    description: 'select the etcd keys that start with this text; may be repeated',
  },
  {
    name: 'kubernetes-namespace',
    valuePlaceholder: 'name',
    isRepeatable: true,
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
  backupKeyFlag,
  messageFlag,
] as const satisfies Flag[];

export type UndoContext = CommandContext<typeof undoFlags>;
