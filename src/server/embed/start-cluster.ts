import { ClusterError, limits } from '../../base/index.ts';
import { connectTo, uriOf } from './connecting.ts';
import type { NodeOrders } from './messages.ts';
import { ordersOf } from './options.ts';
import { startedIn } from './start-node.ts';
import { NodeThread } from './thread.ts';
import type { ThreadNode } from './thread-node.ts';
import type { RunningCluster, StartClusterOptions } from './types.ts';

/** Without work since its cluster was stopped. What takes time is to load the server into a thread. */
let idle: NodeThread | null = null;

const ofOneNode = [
  'advertise',
  'attach',
  'backup',
  'bootUri',
  'data',
  'listen',
  'replica',
  'seed',
  'web',
];

/** A free port is let go before a node listens on it, and another process may be faster: then on others. */
async function started(
  count: number,
  orders: NodeOrders,
  options: StartClusterOptions,
  tries = 3,
): Promise<{ readonly nodes: readonly ThreadNode[]; readonly thread: NodeThread }> {
  const thread = idle ?? new NodeThread();
  idle = null;
  thread.keepAlive(true);
  try {
    return { nodes: await startedIn(thread, count, orders, options, async () => {}), thread };
  } catch (error) {
    const isTaken = error instanceof ClusterError && error.code === 'ERR_ADDRESS_IN_USE';
    if (!isTaken || tries === 1) throw error;
    return started(count, orders, options, tries - 1);
  }
}

/**
 * Starts a cluster of `count` nodes in memory, on free ports of this machine, and resolves once all vote and may be asked.
 * They share one thread: this is for tests.
 *
 * @throws as `startNode`.
 *
 * @example
 * await using cluster = await startCluster(3);
 * const client = await cluster.connect();
 */
export async function startCluster(
  count = 3,
  options: StartClusterOptions = {},
): Promise<RunningCluster> {
  if (!Number.isInteger(count) || count < 1 || count > limits.votersMax) {
    throw new RangeError(`A cluster has 1 to ${limits.votersMax} nodes, not ${String(count)}`);
  }
  for (const name of ofOneNode) {
    if (!Object.hasOwn(options, name)) continue;
    throw new TypeError(
      `startCluster() has no option "${name}": its nodes are in memory, on free ports`,
    );
  }
  const orders = ordersOf(options);
  const { nodes, thread } = await started(count, orders, { ...options });
  const addresses = nodes.map(({ address }) => address);
  let stopped: Promise<void> | null = null;
  const stopAll = async () => {
    await Promise.all(nodes.map((node) => node.stopWithAll()));
    const errors = await Promise.all(nodes.map(({ ended }) => ended));
    if (idle !== null || errors.some((error) => error !== null)) return thread.end();
    thread.keepAlive(false);
    idle = thread;
  };
  const stop = () => {
    stopped ??= stopAll();
    return stopped;
  };
  return {
    nodes,
    uri: uriOf(addresses, orders),
    connect: (wanted = {}) => connectTo(addresses, orders, wanted),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
