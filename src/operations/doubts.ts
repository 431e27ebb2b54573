// Every doubt for which a command refuses or the web view asks, and the option that lifts it. The options,
// their help and the table in the manual come from here. An option lifts one doubt, except that `--force`
// lifts all that are marked for it. `--yes` only answers a question that a terminal would ask.

export type Doubt = {
  /** Completes "proceed even if". */
  readonly when: string;
  /** The flags of its own option. The default is `--allow NAME`, or `--force` if that lifts no other. */
  readonly option?: string;
  /** Replaces the option's help, if the option does more than proceed. */
  readonly help?: string;
  /** The commands that have the doubt, and in which `--force` lifts it. */
  readonly forced?: readonly string[];
  /** The other commands that have it. */
  readonly commands?: readonly string[];
};

const yes = { option: '-y, --yes', help: 'do not ask for confirmation' };
const changingConfig = ['config apply', 'config set', 'config rollback'];

// biome-ignore format: one doubt per line.
const ofFiles = {
  'empty-value': { when: 'the value from standard input or a pipe is empty', option: '--allow-empty', commands: ['put', 'set'] },
  'many-files': { when: 'you have not confirmed a large deletion, or a path that is "/" or ends in a slash', ...yes, commands: ['rm', 'del', 'mv', 'import', 'quota', 'route'] },
  'permanent-copy': { when: 'a copy will lack the lease of its file, or a replacement the lease or TTL', commands: ['cp', 'import'] },
  base64: { when: 'a value in a .env file needs base64, which only "doozer import" decodes', commands: ['export'] },
  'failed-input': { when: 'the input looks like the output of a failed or mistaken command', commands: ['import'] },
  'ambiguous-input': { when: 'the input may be misread', forced: ['import', 'config apply'] },
  'document-name': { when: 'the new directory has the name of a document', forced: ['import'] },
  'surplus-files': { when: 'a list has become shorter, so that its surplus items are deleted', option: '--prune-lists', help: 'delete the items beyond the end of each list in the input', forced: ['config apply'], commands: ['import'] },
  'item-fields': { when: 'the input omits other files inside a list, such as a field of an item, which are then deleted', forced: ['config apply'], commands: ['import'] },
  'undo-plan': { when: 'you have not confirmed the plan', ...yes, commands: ['undo'] },
  'later-writes': { when: 'files were changed again later, which is then discarded', forced: ['undo'] },
  'last-copy': { when: 'the plan discards a moved file and skips its old path, so that no copy may remain', forced: ['undo'] },
  'most-files': { when: 'the plan deletes most of the selected files', forced: ['undo', 'config rollback'] },
  'old-controller': { when: 'kube-controller-manager has not restarted since the deletion', option: '--skip-controller-check', commands: ['undo'] },
} as const satisfies Record<string, Doubt>;

// biome-ignore format: one doubt per line.
const ofConfiguration = {
  rejected: { when: 'a running program rejects the change', forced: ['put', 'set', 'add', 'del', 'cp', 'mv', 'import', 'undo', ...changingConfig], commands: ['rm'] },
  unchecked: { when: 'the change is too large for a running program to check', forced: ['del', 'cp', 'mv', 'import', 'undo'], commands: ['rm'] },
  silent: { when: 'a running program does not respond', option: '--ignore-silent', forced: changingConfig },
  'new-name': { when: 'a new path or setting resembles a known one', option: '--new', forced: ['config apply', 'config set'] },
  'new-type': { when: 'a setting changes its type, and no program reports its settings', forced: ['config set'] },
  'empty-list': { when: 'a list in a directory loses its last item, so that programs get their default', forced: ['config set'] },
} as const satisfies Record<string, Doubt>;

// biome-ignore format: one doubt per line.
const ofOperators = {
  'no-majority': { when: 'the remaining voters may lack a majority', forced: ['promote', 'demote', 'kick'] },
  unresponsive: { when: 'the node is unresponsive', forced: ['promote', 'transfer'] },
  'old-replicas': { when: 'replicas may stop serving', forced: ['finish-upgrade'] },
  'drop-keys': { when: 'you have not confirmed the deletion', ...yes, commands: ['lost-keys'] },
  'unsearched-copies': { when: 'an unreachable node or backup may have the keys', forced: ['lost-keys'] },
  'secret-in-use': { when: 'the old secret was used recently, or the new one not yet', forced: ['access drop-old'] },
  'revoke-leases': { when: 'you have not confirmed the list of leases', ...yes, commands: ['lease revoke'] },
  'trust-objects': { when: 'anyone who can write to the store could have created the unencrypted objects', ...yes, help: 'encrypt the objects in place instead of listing them', commands: ['backup encrypt'] },
  'unreachable-store': { when: 'only the servers can reach the backup store', option: '--defer-backup', help: 'do not access the store; the servers wait until you run "doozer backup init"', commands: ['init'] },
  'forget-unsaved': { when: 'the run to --forget may have unsaved data', option: '--force', commands: ['run'] },
  'stop-unsaved': { when: 'the final save of --stop fails, so that a standby starts without the changes', option: '--force', commands: ['run'] },
  'no-checksum': { when: 'the database has no checksum', option: '--skip-hash-check', commands: ['etcd import'] },
  'withheld-users': { when: 'an account has saved the snapshot, and any client can read this cluster', option: '--skip-users', help: 'import no users or roles, and do not enable authentication', commands: ['etcd import'] },
  'switch-over': { when: 'you have not confirmed the plan', ...yes, commands: ['etcd import'] },
  'open-mirror': { when: 'the mirror admits clients that etcd refuses', option: '--force', commands: ['etcd import'] },
  'etcd-running': { when: 'the etcd to --take-over still accepts connections', option: '--force', commands: ['etcd import'] },
  'new-epoch': { when: 'you have not confirmed the plan, which cannot be undone', ...yes, help: 'start the new epoch instead of only showing the plan', commands: ['doozerd new-epoch'] },
  'other-writes': { when: 'the backup has other writes, and a running cluster is superseded', forced: ['doozerd new-epoch'] },
  'original-running': { when: 'the cluster to --replace appears to be running', forced: ['doozerd restore'] },
} as const satisfies Record<string, Doubt>;

export const doubts = { ...ofFiles, ...ofConfiguration, ...ofOperators };

export type DoubtName = keyof typeof doubts;
