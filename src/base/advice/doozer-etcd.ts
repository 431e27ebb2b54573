import type { Advice } from './types.ts';

/** Other options that messages name have no flag in etcd. */
const flagByOption: Readonly<Record<string, string>> = {
  advertise: '--initial-advertise-peer-urls',
  'allow-origin': '--cors',
  'disk-quota': '--quota-backend-bytes',
  'etcd-advertise': '--advertise-client-urls',
  'etcd-max-request-size': '--max-request-bytes',
  join: '--initial-cluster',
  listen: '--listen-peer-urls',
  seed: '--initial-cluster',
};

const addMember =
  'run `etcdctl member add NAME --peer-urls URL` and start that member with the printed variables and an empty data directory';
const replaceMember = `find its id: \`etcdctl member list\`; remove it: \`etcdctl member remove ID\`; then ${addMember}`;
const removeMember = '`etcdctl member remove ID` with its id from `etcdctl member list`';
const restoreSnapshot = 'restore a snapshot into a new directory with "etcdutl snapshot restore"';

export const doozerEtcdAdvice: Advice = {
  option: (name) => flagByOption[name] ?? `DOOZERD_${name.toUpperCase().replaceAll('-', '_')}`,
  etcdHostOption: '--host-whitelist',
  peerOptions: ['--initial-cluster'],
  joinOptions: (address) =>
    `--initial-cluster-state existing --initial-cluster NAME=URL,OTHER=SCHEME://${address}`,
  listenOptions: (address, port) =>
    `${address ?? `HOST:${port}`} in --listen-peer-urls and --initial-advertise-peer-urls`,
  commandHint: 'the doozer command needs the peer port: --address HOST:2380',

  restart: '`systemctl restart etcd`',
  showLog: '`journalctl -u etcd -n 20`',
  // With --cluster, etcdctl would need a quorum to list the members.
  showStatus: '`etcdctl endpoint status --endpoints URL,URL,...`',
  transferLeadership: '`etcdctl move-leader ID`',
  checkDirectory: '`doozerd check DIR/member/doozer`',

  replaceMember: () => replaceMember,
  fillSlot: () => `start the missing member, or ${addMember}`,
  addVoter: () => addMember,
  promote: (address) => `for the learner at ${address}: \`etcdctl member promote ID\``,
  removeMember: () => removeMember,
  removeLostSpare: () => `run ${removeMember}`,
  startInitialMembers:
    'start the other members of --initial-cluster; if they are gone for good, restart this node without that flag',

  recoverQuorum:
    'stop all members and start the most current one with --force-new-cluster (docs/etcd/doozer-etcd.md, "Loss of the quorum")',
  restoreBackup: restoreSnapshot,
  newEpoch: '--force-new-cluster',
  recoverSoleVoter: `${restoreSnapshot}, or discard the missing entries permanently with --force-new-cluster`,
  recoverLastCopy: (_, isPartlyReadable) =>
    `If no other member has the data, put back any missing files, or ${restoreSnapshot}${isPartlyReadable ? ', or continue with the readable data and discard the rest permanently: start this member once with --force-new-cluster' : ''}`,
  recoverDamagedNode: (reason) =>
    `This member cannot recover by itself (${reason}). If the others can form a quorum, start them and replace it: ${replaceMember}. Otherwise start an intact member with --force-new-cluster`,
  otherClusterMessage: 'an address given with --initial-cluster belongs to another cluster',
  joinOtherCluster: (moveCommand) =>
    `move this directory away: ${moveCommand}. Then, against that cluster, ${addMember}`,

  importEtcd: (databasePath) =>
    `Create a new --data-dir with "etcdutl snapshot restore etcd.db". If etcd can no longer run, restore "${databasePath}" with --skip-hash-check, which may lack the last writes`,
  deleteData:
    'delete keys: `etcdctl del --prefix KEY`; if their history still takes the space: `etcdctl compact REVISION`',
};
