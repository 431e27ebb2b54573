// Starts a cluster for a contender: a doozer build, etcd or ZooKeeper.
import { join } from 'node:path';
import { startDoozer } from './doozer.mjs';
import { startEtcd } from './etcd.mjs';
import { startZooKeeper } from './zookeeper.mjs';

let started = 0;

/**
 * @param stage { contender: { name, system, stand, nodeArgs, env }, scratch, options }
 * @param more Additional options for `startDoozer`, and `etcdArgs`, the flags for etcd's members.
 */
export function startCluster({ contender, scratch, options }, more = {}) {
  const folder = join(scratch, `${contender.name}-${++started}`);
  if (contender.system === 'etcd') {
    return startEtcd({ folder, program: options.etcd, args: more.etcdArgs, voters: more.voters });
  }
  if (contender.system === 'zookeeper') return startZooKeeper({ folder });
  const { doozerd, nodeArgs, env } = getLaunchOptions(contender);
  return startDoozer({
    ...{ ...more, folder, doozerd },
    nodeArgs: [...nodeArgs, ...(more.nodeArgs ?? [])],
    env: { ...env, ...more.env },
  });
}

/** Returns the `startNode` options that select a contender's build. */
export const getLaunchOptions = ({ stand, nodeArgs, env }) => ({
  doozerd: stand.doozerd,
  nodeArgs,
  env,
});
