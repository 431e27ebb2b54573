// Starts Redis on loopback: a primary and two replicas that sync every write, or one server with the defaults.
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freeAddresses, poll } from '../../lib/rig.mjs';
import { runForOutput, start } from '../processes.mjs';
import { createCluster, killOnFailure, memberCount } from './cluster.mjs';

export async function readRedisVersion(program) {
  const version = /\bv=(\S+)/.exec(await runForOutput(program, ['--version']))?.[1];
  if (version === undefined) throw new Error(`"${program}" does not report a Redis version`);
  return version;
}

/** @param plan { folder, program }. `redis-cli` must be beside `program`. The first member is the primary. */
export async function startRedis({ folder, program }) {
  const addresses = await freeAddresses(memberCount);
  const [host, primaryPort] = addresses[0].split(':');
  const startMember = (index) => {
    const directory = join(folder, `r${index}`);
    mkdirSync(directory, { recursive: true });
    const args = [
      ...['--bind', host, '--port', addresses[index].split(':')[1], '--dir', directory],
      ...['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''],
      ...['--repl-diskless-sync-delay', '0'],
      ...(index === 0 ? [] : ['--replicaof', host, primaryPort]),
    ];
    return start(program, args, { log: join(folder, `r${index}.log`) });
  };
  const cli = join(dirname(program), 'redis-cli');
  const healthy = () =>
    poll('the replicas of Redis to be online', async () => {
      const args = ['-h', host, '-p', primaryPort, 'info', 'replication'];
      const info = await runForOutput(cli, args).catch(() => '');
      return info.match(/state=online/g)?.length === memberCount - 1;
    });
  const members = addresses.map((_, index) => startMember(index));
  return await killOnFailure(members, async () => {
    await healthy();
    const leader = async () => 0;
    return createCluster({ system: 'redis', addresses, members, leader, healthy, startMember });
  });
}

export async function startDefaultRedis({ folder, program }) {
  const addresses = await freeAddresses(1);
  const [host, port] = addresses[0].split(':');
  mkdirSync(folder, { recursive: true });
  const args = ['--bind', host, '--port', port, '--dir', folder];
  const server = start(program, args, { log: join(folder, 'redis.log') });
  const ping = () =>
    runForOutput(join(dirname(program), 'redis-cli'), ['-h', host, '-p', port, 'ping']);
  await killOnFailure([server], () =>
    poll('Redis to start', async () => (await ping().catch(() => '')).includes('PONG')),
  );
  return createCluster({ system: 'redis-defaults', addresses, members: [server] });
}
