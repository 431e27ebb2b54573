import { etcdCommandFlags, mirrorModes } from '../etcd/flags.ts';
import { CliError, status } from '../output/cli-error.ts';
import { defineCommand } from '../subcommand.ts';

export const etcd = defineCommand({
  name: 'etcd',
  outlivesReader: () => true,
  argumentNames: ['action', '[file]'],
  takesAction: true,
  usage: 'import FILE | import --follow|--compare|--cut-over ENDPOINTS | history-limit [SIZE]',
  choicesByArgument: { action: ['import', 'history-limit'] },
  flags: etcdCommandFlags,
  summary: 'import or follow etcd, or limit the etcd history',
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

To move without stopping etcd, give its client URLs instead of a file, separated by commas (default $ETCDCTL_ENDPOINTS):

  doozer etcd import --follow --guard 10.0.0.9:2379
  doozer etcd import --compare 10.0.0.9:2379
  doozer etcd import --cut-over 10.0.0.9:2379

--follow keeps a read-only mirror at etcd's revisions, and changes nothing in etcd. "doozer status" shows its lag. Leave it running
during the cut-over: it then extends the leases that clients still renew in etcd, and restores etcd's alarms if they are disarmed.
It exits once the clients have moved, or with --guard when you stop it. The status is 1 if etcd has accepted writes by then.

--compare checks all keys, leases and users. It exits with status 1 if they differ, or if the mirror does not reach the revision
that etcd had when the command started.
With --json: {"revision", "etcdRevision", "keys", "leases", "users", "roles", "differenceCount", "differences"}.

--cut-over shows its plan and asks. It stops etcd's writes with alarms, copies the rest, verifies it, and opens
this cluster. If it is interrupted, repeat it or use --abort; the two sides never both accept writes. With --json:
{"revision", "pauseMs"}. If etcd is lost, --take-over opens the mirror as it is, and raises the revision by 1,000,000,000.

"history-limit" prints the size of the etcd history, and the limit beyond which its oldest revisions are compacted. With
a SIZE such as 512M, from 1M to half the quota, it first changes the limit; a lower one compacts at once.
With --json: {"historyBytes", "historyBytesMax", "compactRevision", "revision"}.`,
  run: async (context, [action = '', file = null]) => {
    if (action === 'history-limit') {
      const { runHistoryLimit } = await import('../etcd/history-limit.ts');
      return void (await runHistoryLimit(context, file));
    }
    const modes = mirrorModes.map(([name]) => name).filter((name) => context.flags[name]);
    if (action === 'import' && modes.length > 0) {
      const { runMirrorCommand } = await import('../etcd/mirror/run.ts');
      return await runMirrorCommand(context, modes, file);
    }
    if (action !== 'import' || file === null) {
      const problem = action === 'import' ? 'missing FILE' : `unknown action "${action}"`;
      const line = `doozer: ${problem}; use: doozer etcd import FILE | history-limit [SIZE]`;
      throw new CliError(line, status.usage);
    }
    for (const name of ['guard', 'reload'] as const)
      if (context.flags[name]) throw new CliError(`doozer: --${name} needs --follow`, status.usage);
    if (/^https?:\/\//i.test(file)) {
      const line = `doozer: "${file}" is not a file; to copy a running etcd, add --follow`;
      throw new CliError(line, status.usage);
    }
    // Loaded on demand, so that other commands start without the protobuf library.
    const { importSnapshot } = await import('../etcd/import.ts');
    return void (await importSnapshot(context, file));
  },
});
