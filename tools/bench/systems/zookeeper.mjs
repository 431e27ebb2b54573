// Starts three servers of Debian's ZooKeeper on loopback. Like doozer, it syncs its log before
// responding (forceSync is the default). The tick is 500 ms instead of 2,000, which favours
// ZooKeeper because it detects an unresponsive leader sooner.
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { freePort, until } from '../nodes.mjs';
import { start } from '../processes.mjs';
import { clusterOf, count, orEnd } from './cluster.mjs';

const heap = '-Xmx1g';
const askMs = 1000;

export async function startZooKeeper({ folder }) {
  const ports = [];
  while (ports.length < count) {
    ports.push({ client: await freePort(), peer: await freePort(), election: await freePort() });
  }
  for (const place of ports.keys()) writeSettings(join(folder, `s${place + 1}`), place, ports);
  const startMember = (place) => {
    const own = join(folder, `s${place + 1}`);
    const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
    const words = [heap, '-cp', `${own}:/usr/share/java/*`, main, join(own, 'zoo.cfg')];
    return start('java', words, { log: join(folder, `s${place + 1}.log`) });
  };
  const modes = () => Promise.all(ports.map(({ client }) => modeOf(client)));
  const healthy = () =>
    until('ZooKeeper did not become healthy', async () => {
      const all = await modes();
      return all.every((mode) => mode !== null) && all.includes('leader');
    });
  const leader = async () => (await modes()).indexOf('leader');
  const addresses = ports.map(({ client }) => `127.0.0.1:${client}`);
  const members = [];
  return await orEnd(members, async () => {
    for (let place = 0; place < count; place++) members.push(startMember(place));
    await healthy();
    return clusterOf({ system: 'zookeeper', addresses, members, leader, healthy, startMember });
  });
}

function writeSettings(own, place, ports) {
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'myid'), String(place + 1));
  const servers = ports.map(
    ({ peer, election }, i) => `server.${i + 1}=127.0.0.1:${peer}:${election}`,
  );
  const settings = [
    ...['tickTime=500', 'initLimit=20', 'syncLimit=10', `dataDir=${own}`],
    ...[`clientPort=${ports[place].client}`, 'clientPortAddress=127.0.0.1', 'maxClientCnxns=0'],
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
function modeOf(port) {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    let said = '';
    socket.setTimeout(askMs, () => socket.destroy());
    socket.on('error', () => {});
    socket.on('data', (chunk) => {
      said += chunk;
    });
    socket.on('close', () => resolve(/Mode: (\w+)/.exec(said)?.[1] ?? null));
    socket.end('srvr\n');
  });
}
