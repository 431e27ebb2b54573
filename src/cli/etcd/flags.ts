import type { Flag } from '../arguments/flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const mirrorModes = [
  ['follow', 'mirror the etcd at ENDPOINTS until stopped'],
  ['compare', 'compare the mirror with the etcd at ENDPOINTS'],
  ['cut-over', 'stop writes to the etcd at ENDPOINTS, and open the mirror for writes'],
  ['abort', 'undo an unfinished cut-over, so that the etcd at ENDPOINTS accepts writes again'],
  ['take-over', 'open the mirror for writes after etcd has been lost'],
] as const;

export const etcdCommandFlags = [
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
  ...mirrorModes.map(([name, description]) => ({ name, valuePlaceholder: null, description })),
  {
    name: 'reload',
    valuePlaceholder: null,
    description: 'with --follow: discard the mirror, and load a new snapshot',
  },
  {
    name: 'guard',
    valuePlaceholder: null,
    description: 'with --follow: after the cut-over, keep etcd from accepting writes until stopped',
  },
  {
    name: 'etcd-cacert',
    valuePlaceholder: 'file',
    description: 'the CA of etcd (default $ETCDCTL_CACERT)',
  },
  {
    name: 'etcd-cert',
    valuePlaceholder: 'file',
    description: 'the client certificate for etcd (default $ETCDCTL_CERT)',
  },
  {
    name: 'etcd-key',
    valuePlaceholder: 'file',
    description: 'the key of that certificate (default $ETCDCTL_KEY)',
  },
  {
    name: 'etcd-user',
    valuePlaceholder: 'name',
    description:
      'a user of etcd with the role root (default $ETCDCTL_USER); its password follows a colon, or is $ETCDCTL_PASSWORD',
  },
  {
    name: 'mirror-endpoints',
    valuePlaceholder: 'urls',
    description: "this cluster's etcd URLs, if the advertised ones are not reachable from here",
  },
  {
    name: 'yes',
    aliases: ['y'],
    valuePlaceholder: null,
    description: 'do not ask for confirmation',
  },
  {
    name: 'force',
    valuePlaceholder: null,
    description:
      'proceed even if doozer admits clients that etcd refuses, or with --take-over, if etcd still accepts connections',
  },
] as const satisfies Flag[];

export type EtcdContext = CommandContext<typeof etcdCommandFlags>;
