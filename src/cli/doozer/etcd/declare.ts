import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';

export function addEtcdCommand(program: Command, act: Act): void {
  const etcd = program
    .command('etcd')
    .helpCommand(false)
    .summary('import or follow etcd, or limit the etcd history')
    .description(
      'Moves the data of etcd into this cluster, and manages the history of its etcd API.',
    );
  const traits = { outlivesReader: true };

  etcd
    .command('import [file]')
    .usage('[options] FILE | --follow|--compare|--cut-over ENDPOINTS')
    .summary('load a snapshot of etcd, or mirror a running etcd')
    .description(`Loads the output of "etcdctl snapshot save" into a cluster that serves the etcd API and has no etcd keys yet. Keys keep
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
{"revision", "pauseMs"}. If etcd is lost, --take-over opens the mirror as it is, and raises the revision by 1,000,000,000.`)
    .option('--follow', 'mirror the etcd at ENDPOINTS until stopped')
    .option('--compare', 'compare the mirror with the etcd at ENDPOINTS')
    .option('--cut-over', 'stop writes to the etcd at ENDPOINTS, and open the mirror for writes')
    .option(
      '--abort',
      'undo an unfinished cut-over, so that the etcd at ENDPOINTS accepts writes again',
    )
    .option('--take-over', 'open the mirror for writes after etcd has been lost')
    .option('--reload', 'with --follow: discard the mirror, and load a new snapshot')
    .option(
      '--guard',
      'with --follow: after the cut-over, keep etcd from accepting writes until stopped',
    )
    .option('--etcd-cacert <file>', 'the CA of etcd (default $ETCDCTL_CACERT)')
    .option('--etcd-cert <file>', 'the client certificate for etcd (default $ETCDCTL_CERT)')
    .option('--etcd-key <file>', 'the key of that certificate (default $ETCDCTL_KEY)')
    .option(
      '--etcd-user <name>',
      'a user of etcd with the role root (default $ETCDCTL_USER); its password follows a colon, or is $ETCDCTL_PASSWORD',
    )
    .option(
      '--mirror-endpoints <urls>',
      "this cluster's etcd URLs, if the advertised ones are not reachable from here",
    )
    .action(act(async () => (await import('./choose-import.ts')).importEtcd, traits));

  etcd
    .command('history-limit [size]')
    .summary('print or change the limit of the etcd history')
    .description(`Prints the size of the etcd history, and the limit beyond which its oldest revisions are compacted. With
a SIZE such as 512M, from 1M to half the quota, it first changes the limit; a lower one compacts at once.
With --json: {"historyBytes", "historyBytesMax", "compactRevision", "revision"}.`)
    .action(act(async () => (await import('./history-limit.ts')).runHistoryLimit, traits));
}
