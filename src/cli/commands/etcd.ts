import { CliError, status } from '../output/cli-error.ts';
import type { Subcommand } from '../subcommand.ts';

export const etcd: Subcommand = {
  name: 'etcd',
  outlivesReader: () => true,
  argumentNames: ['action', '[file]'],
  takesAction: true,
  usage: 'import FILE | history-limit [SIZE]',
  choicesByArgument: { action: ['import', 'history-limit'] },
  flags: [
    {
      name: 'skip-hash-check',
      valuePlaceholder: null,
      description: 'accept a database without a checksum',
    },
    {
      name: 'skip-users',
      valuePlaceholder: null,
      description: 'import no users or roles, and do not enable authentication',
    },
  ],
  summary: 'import a snapshot of etcd, or limit the etcd history',
  help: `"import" loads the output of "etcdctl snapshot save" into a cluster that serves the etcd API and has no etcd keys yet. Keys keep
their revisions, versions and leases. History is not imported, and the revision jumps by 1,000,000,000. Users keep their
passwords and roles, and authentication is enabled if it was in etcd.

The command needs the read-write secret and a member of the cluster, not a replica. It checks the file and all limits
before it writes anything. The etcd API is unavailable until the import is complete, so if the command is interrupted,
run it again. It then starts from the beginning.

  etcdctl --endpoints 10.0.0.9:2379 snapshot save etcd.db
  doozer etcd import etcd.db

The file member/snap/db of a stopped etcd has no checksum, and needs --skip-hash-check.
With --json: {"keys", "leases", "expiredKeys", "sourceRevision", "revision", "users", "roles", "usersImported"}.

"history-limit" prints the size of the etcd history, and the limit beyond which its oldest revisions are compacted. With
a SIZE such as 512M, from 1M to half the quota, it first changes the limit; a lower one compacts at once.
With --json: {"historyBytes", "historyBytesMax", "compactRevision", "revision"}.`,
  run: async (context, [action = '', file = null]) => {
    if (action === 'history-limit') {
      const { runHistoryLimit } = await import('../etcd/history-limit.ts');
      return void (await runHistoryLimit(context, file));
    }
    if (action !== 'import' || file === null) {
      const problem = action === 'import' ? 'missing FILE' : `unknown action "${action}"`;
      const line = `doozer: ${problem}; use: doozer etcd import FILE | history-limit [SIZE]`;
      throw new CliError(line, status.usage);
    }
    // Loaded on demand, so that other commands start without the protobuf library.
    const { importSnapshot } = await import('../etcd/import.ts');
    await importSnapshot(context, file);
  },
};
