// Starts three servers of Debian's ZooKeeper on loopback. Like doozer, it syncs its log before
// responding (forceSync is the default). The tick is 500 ms instead of 2,000, which favours
// ZooKeeper because it detects an unresponsive leader sooner.
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { freePorts, poll } from '../../lib/rig.mjs';
import { start } from '../processes.mjs';
import { createCluster, killOnFailure, memberCount } from './cluster.mjs';

const heap = '-Xmx1g';
const queryTimeoutMs = 1000;

export async function startZooKeeper({ folder }) {
  const ports = [];
  while (ports.length < memberCount) {
    const [client, peer, election] = await freePorts(3);
    ports.push({ client, peer, election });
  }
  for (const index of ports.keys()) writeSettings(join(folder, `s${index + 1}`), index, ports);
  const startMember = (index) => {
    const own = join(folder, `s${index + 1}`);
    const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
    const args = [heap, '-cp', `${own}:/usr/share/java/*`, main, join(own, 'zoo.cfg')];
    return start('java', args, { log: join(folder, `s${index + 1}.log`) });
  };
  const modes = () => Promise.all(ports.map(({ client }) => queryMode(client)));
  const healthy = () =>
    poll('ZooKeeper to become healthy', async () => {
      const all = await modes();
      return all.every((mode) => mode !== null) && all.includes('leader');
    });
  const leader = async () => (await modes()).indexOf('leader');
  const addresses = ports.map(({ client }) => `127.0.0.1:${client}`);
  const members = [];
  return await killOnFailure(members, async () => {
    for (let index = 0; index < memberCount; index++) members.push(startMember(index));
    await healthy();
    return createCluster({ system: 'zookeeper', addresses, members, leader, healthy, startMember });
  });
}

function writeSettings(own, index, ports) {
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'myid'), String(index + 1));
  const servers = ports.map(
    ({ peer, election }, i) => `server.${i + 1}=127.0.0.1:${peer}:${election}`,
  );
  const settings = [
    ...['tickTime=500', 'initLimit=20', 'syncLimit=10', `dataDir=${own}`],
    ...[`clientPort=${ports[index].client}`, 'clientPortAddress=127.0.0.1', 'maxClientCnxns=0'],
    ...['admin.enableServer=false', '4lw.commands.whitelist=srvr', ...servers],
  ];
  writeFileSync(join(own, 'zoo.cfg'), `${settings.join('\n')}\n`);
  const logging = [
    'log4j.rootLogger=ERROR, F',
    'log4j.appender.F=org.apache.log4j.FileAppender',
    `log4j.appender.F.File=${own}/zk.log`,
    'log4j.appender.F.layout=org.apache.log4j.PatternLayout',
  ];
  writeFileSync(join(own, 'log4j.properties'), `${logging.join('\n')}\n`);
}

/** Returns a server's mode (leader or follower), or `null` if it reports none. */
function queryMode(port) {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    let response = '';
    socket.setTimeout(queryTimeoutMs, () => socket.destroy());
    socket.on('error', () => {});
    socket.on('data', (chunk) => {
      response += chunk;
    });
    socket.on('close', () => resolve(/Mode: (\w+)/.exec(response)?.[1] ?? null));
    socket.end('srvr\n');
  });
}
