// Starts three members of Debian's etcd on loopback with default settings. Like doozer, etcd syncs
// every write.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { freeAddress, until } from '../nodes.mjs';
import { output, start } from '../processes.mjs';
import { clusterOf, count, orEnd } from './cluster.mjs';

const env = { ETCDCTL_API: '3' };

export async function startEtcd({ folder }) {
  mkdirSync(folder, { recursive: true });
  const addresses = [];
  const peers = [];
  while (addresses.length < count) {
    addresses.push(await freeAddress());
    peers.push(await freeAddress());
  }
  const everyone = peers.map((peer, place) => `m${place}=http://${peer}`).join(',');
  const startMember = (place) => {
    const words = [
      ...['--name', `m${place}`, '--data-dir', join(folder, `m${place}`)],
      ...['--listen-client-urls', `http://${addresses[place]}`],
      ...['--advertise-client-urls', `http://${addresses[place]}`],
      ...['--listen-peer-urls', `http://${peers[place]}`],
      ...['--initial-advertise-peer-urls', `http://${peers[place]}`],
      ...['--initial-cluster', everyone, '--initial-cluster-state', 'new'],
      ...['--logger', 'zap', '--log-level', 'error'],
    ];
    return start('etcd', words, { log: join(folder, `m${place}.log`) });
  };
  const ask = (...words) => output('etcdctl', [`--endpoints=${addresses}`, ...words], { env });
  const healthy = () =>
    until('etcd did not become healthy', async () => {
      try {
        await ask('endpoint', 'health');
        return true;
      } catch {
        return false;
      }
    });
  const leader = async () => {
    const told = JSON.parse(await ask('endpoint', 'status', '-w', 'json'));
    const led = told.find(({ Status }) => Status.leader === Status.header.member_id);
    return addresses.indexOf(led?.Endpoint);
  };
  const members = [];
  return await orEnd(members, async () => {
    for (let place = 0; place < count; place++) members.push(startMember(place));
    await healthy();
    return clusterOf({ system: 'etcd', addresses, members, leader, healthy, startMember });
  });
}
