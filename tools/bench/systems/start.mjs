// Starts a cluster for a contender: a doozer build, etcd, ZooKeeper, Redis or PostgreSQL.
import { dirname, join } from 'node:path';
import { nodeEnv } from '../nodes.mjs';
import { startDoozer } from './doozer.mjs';
import { startEtcd } from './etcd.mjs';
import { startPostgres } from './postgres.mjs';
import { startDefaultRedis, startRedis } from './redis.mjs';
import { startZooKeeper } from './zookeeper.mjs';

let started = 0;

/**
 * @param stage { contender: { name, system, stand, nodeArgs, env }, scratch, options }
 * @param more Additional options for `startDoozer`, and `etcdArgs`, the flags for etcd's members.
 */
export function startCluster({ contender, scratch, options }, { etcdArgs, ...more } = {}) {
  const folder = join(scratch, `${contender.name}-${++started}`);
  if (contender.system === 'etcd') {
    const { voters } = more;
    return startEtcd({ folder, command: [options.etcd], args: etcdArgs, voters, metrics: true });
  }
  if (contender.system === 'zookeeper') return startZooKeeper({ folder });
  if (contender.system === 'redis') return startRedis({ folder, program: options.redis });
  if (contender.system === 'redis-defaults')
    return startDefaultRedis({ folder, program: options.redis });
  if (contender.system === 'postgres') return startPostgres({ program: options.postgres });
  const { doozerd, nodeArgs, env } = getLaunchOptions(contender);
  return startDoozer({
    ...{ ...more, folder, doozerd },
    nodeArgs: [...nodeArgs, ...(more.nodeArgs ?? [])],
    env: { ...env, ...more.env },
  });
}

/**
 * Starts etcd, or `doozer-etcd` with the same flags.
 *
 * @param plan Options for `startEtcd`, and for doozer `via`, a command prefix, and `nodeArgs`.
 */
export function startWithEtcdFlags(
  { contender, scratch, options },
  { via = [], nodeArgs = [], ...plan },
) {
  const folder = join(scratch, `${contender.name}-${++started}`);
  if (contender.system === 'etcd') return startEtcd({ ...plan, folder, command: [options.etcd] });
  const program = join(dirname(contender.stand.doozerd), 'doozer-etcd.js');
  const command = [...via, process.execPath, ...nodeArgs, ...contender.nodeArgs, program];
  return startEtcd({ ...plan, folder, command, env: { ...nodeEnv, ...contender.env } });
}

/** Returns the `startNode` options that select a contender's build. */
export const getLaunchOptions = ({ stand, nodeArgs, env }) => ({
  doozerd: stand.doozerd,
  nodeArgs,
  env,
});
