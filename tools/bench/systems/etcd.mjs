// Starts an etcd cluster on loopback with default settings. Like doozer, etcd syncs
// every write.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { freeAddress, until } from '../nodes.mjs';
import { runForOutput, start } from '../processes.mjs';
import { createCluster, killOnFailure, memberCount } from './cluster.mjs';

const env = { ETCDCTL_API: '3' };

export async function readEtcdVersion(program) {
  const output = await runForOutput(program, ['--version']);
  const version = /^etcd Version: (\S+)/m.exec(output)?.[1];
  if (version === undefined) throw new Error(`"${program}" does not report an etcd version`);
  return version;
}

export async function startEtcd({ folder, program, args: more = [], voters = memberCount }) {
  mkdirSync(folder, { recursive: true });
  const addresses = [];
  const peers = [];
  while (addresses.length < voters) {
    addresses.push(await freeAddress());
    peers.push(await freeAddress());
  }
  const startMember = (index) => {
    const initialCluster = peers.map((peer, i) => `m${i}=http://${peer}`).join(',');
    const args = [
      ...['--name', `m${index}`, '--data-dir', join(folder, `m${index}`)],
      ...['--listen-client-urls', `http://${addresses[index]}`],
      ...['--advertise-client-urls', `http://${addresses[index]}`],
      ...['--listen-peer-urls', `http://${peers[index]}`],
      ...['--initial-advertise-peer-urls', `http://${peers[index]}`],
      ...[
        '--initial-cluster',
        initialCluster,
        '--initial-cluster-state',
        index < voters ? 'new' : 'existing',
      ],
      ...['--logger', 'zap', '--log-level', 'error'],
      ...more,
    ];
    return start(program, args, { log: join(folder, `m${index}.log`) });
  };
  const etcdctl = (...args) =>
    runForOutput('etcdctl', [`--endpoints=${addresses}`, ...args], { env });
  const healthy = () =>
    until('etcd did not become healthy', async () => {
      try {
        await etcdctl('endpoint', 'health');
        return true;
      } catch {
        return false;
      }
    });
  const leader = async () => {
    const statuses = JSON.parse(await etcdctl('endpoint', 'status', '-w', 'json'));
    const leaderStatus = statuses.find(({ Status }) => Status.leader === Status.header.member_id);
    return addresses.indexOf(leaderStatus?.Endpoint);
  };
  const members = [];
  const addMember = async () => {
    const [index, peer] = [members.length, await freeAddress()];
    // etcd rejects a new member until the others have been connected for five seconds.
    await until('etcd does not accept a new member', () =>
      etcdctl('member', 'add', `m${index}`, `--peer-urls=http://${peer}`).catch(() => false),
    );
    peers.push(peer);
    addresses.push(await freeAddress());
    members.push(startMember(index));
  };
  return await killOnFailure(members, async () => {
    for (let index = 0; index < voters; index++) members.push(startMember(index));
    await healthy();
    const parts = { addresses, etcdAddresses: addresses, members, leader, healthy, startMember };
    return createCluster({ system: 'etcd', etcdctl, addMember, ...parts });
  });
}
