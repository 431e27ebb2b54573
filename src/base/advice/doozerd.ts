import { formatShellCommand } from '../text.ts';
import type { Advice } from './types.ts';

const startNewNode: Advice['fillSlot'] = ({ backup, clusterName, leaderAddress }) => {
  const store = backup?.store ? ['--backup', backup.store] : [];
  const key = store.length > 0 && backup?.keyFingerprint ? ', backup key' : '';
  const at = ['--listen', 'HOST:8046', '--join', leaderAddress ?? 'HOST:8046'];
  const words = ['doozerd', '--cluster', clusterName, ...at, ...store];
  return `on a new machine, use the others' --config file or, with the same secrets${key} and TLS options: \`${formatShellCommand(words)}\``;
};

const removeMember: Advice['removeMember'] = (nodeId) => `\`doozer kick ${nodeId}\``;

const replaceMember: Advice['replaceMember'] = (cluster, lostIds, spares) => {
  if (spares.length === 0) return startNewNode(cluster);
  const kick = `run ${lostIds.map(removeMember).join(' or ')}, and the spare at ${spares.join(' or ')} takes its place`;
  return spares.length < lostIds.length ? `${kick}; for another, ${startNewNode(cluster)}` : kick;
};

export const doozerdAdvice: Advice = {
  option: (name) => `--${name}`,
  etcdHostOption: '--allow-host',
  peerOptions: ['--join', '--seed'],
  joinOptions: (address) => `--join ${address}`,
  listenOptions: (address, port) =>
    address === null ? `--listen 0.0.0.0:${port} --advertise HOST` : `--listen ${address}`,
  commandHint: null,

  restart: '`systemctl restart doozerd`',
  showLog: '`journalctl -u doozerd -n 20`',
  showStatus: '`doozer status`',
  transferLeadership: '`doozer transfer`',
  checkDirectory: '`doozerd check DIR`',

  replaceMember,
  fillSlot: startNewNode,
  addVoter: (cluster) => `${startNewNode(cluster)}, and then \`doozer promote HOST:8046\``,
  promote: (address) => `\`doozer promote ${address}\``,
  removeMember,
  removeLostSpare: (nodeId) =>
    `wait until the leader removes it after --member-timeout; only if that is 0, run ${removeMember(nodeId)}`,
  startInitialMembers:
    'start the other seeds; if they are gone for good, restart this node without --seed',

  recoverQuorum:
    'stop all nodes, and have the most current one show a plan: `doozerd new-epoch --config FILE DIR`; see docs/operations/recovery.md, "Loss of the quorum"',
  restoreBackup:
    'stop all nodes, move their data directories aside, and restore the backup on one: `doozerd restore --config FILE DIR --replace`; then start them all; see docs/operations/recovery.md, "Total loss"',
  newEpoch: '`doozerd new-epoch`',
  recoverSoleVoter:
    'restore the data directory from a copy, or discard the missing entries permanently with "doozerd new-epoch DIR" (see "doozerd check DIR" for details)',
  recoverLastCopy: (directory, isPartlyReadable) =>
    `If no other member has the data, put back any missing files, or move the data directory aside and restore a backup (see "doozerd restore --help")${isPartlyReadable ? `, or continue with the readable data and discard the rest permanently: ${formatShellCommand(['doozerd', 'new-epoch', '--yes', directory])}` : ''}`,
  recoverDamagedNode: (reason, clusterName, directory) =>
    `The node rejoins automatically once it is given the address of the cluster (${reason}): ${formatShellCommand(['doozerd', '--cluster', clusterName, '--data-dir', directory, '--join', 'HOST:PORT'])}`,
  otherClusterMessage: 'an address given with --join or --seed belongs to another cluster',
  joinOtherCluster: (moveCommand) => `move this directory away and start again: ${moveCommand}`,

  importEtcd: (databasePath) =>
    `Start doozerd with --etcd and an empty --data-dir, set DOOZER_URI to its address, and run "doozer etcd import etcd.db" before any client starts. If etcd can no longer run, use "${formatShellCommand(['doozer', 'etcd', 'import', '--skip-hash-check', databasePath])}", which may lack the last writes`,
  deleteData: 'find the largest directories: `doozer du /`; delete files: `doozer rm -r PATH`',
};
