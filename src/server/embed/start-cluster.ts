import { ClusterError, limits } from '../../base/index.ts';
import { connectTo, formatUri } from './connecting.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import { resolveNodeConfig } from './options.ts';
import { startNodesInThread } from './start-node.ts';
import { NodeThread } from './thread.ts';
import type { ThreadNode } from './thread-node.ts';
import type { RunningCluster, StartClusterOptions, StartNodeOptions } from './types.ts';

/**
 * The thread of a stopped cluster, kept for reuse because loading the server into a thread is slow.
 */
let idleThread: NodeThread | null = null;

const singleNodeOptions = [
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

function toNodeOptions(options: StartClusterOptions): StartNodeOptions {
  const { etcd, ...shared } = options;
  if (etcd === undefined) return options as typeof shared;
  if (typeof etcd === 'boolean') return { ...shared, ...(etcd && { etcd: '127.0.0.1:0' }) };
  throw new TypeError('The option "etcd" of startCluster() must be true or false');
}

/**
 * Retries with other ports, because another process may take a free port before the node listens on
 * it.
 */
async function startWithRetries(
  count: number,
  config: EmbeddedNodeConfig,
  options: StartNodeOptions,
  tries = 3,
): Promise<{ readonly nodes: readonly ThreadNode[]; readonly thread: NodeThread }> {
  const thread = idleThread ?? new NodeThread();
  idleThread = null;
  thread.keepAlive(true);
  try {
    return {
      nodes: await startNodesInThread(thread, count, config, options, async () => {}),
      thread,
    };
  } catch (error) {
    const isTaken = error instanceof ClusterError && error.code === 'ERR_ADDRESS_IN_USE';
    if (!isTaken || tries === 1) throw error;
    return startWithRetries(count, config, options, tries - 1);
  }
}

/**
 * Starts an in-memory cluster of `count` nodes on free local ports, and resolves once all are
 * voters and ready for requests. The nodes share one thread, so use it for tests only.
 *
 * @throws The same errors as `startNode`.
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
  for (const name of singleNodeOptions) {
    if (!Object.hasOwn(options, name)) continue;
    throw new TypeError(
      `startCluster() has no option "${name}": its nodes are in memory, on free ports`,
    );
  }
  const nodeOptions = toNodeOptions(options);
  const config = resolveNodeConfig(nodeOptions);
  const { nodes, thread } = await startWithRetries(count, config, { ...nodeOptions });
  const addresses = nodes.map(({ address }) => address);
  let stopped: Promise<void> | null = null;
  const stopAll = async () => {
    await Promise.all(nodes.map((node) => node.stopWithAll()));
    const errors = await Promise.all(nodes.map(({ ended }) => ended));
    if (idleThread !== null || errors.some((error) => error !== null)) return thread.end();
    thread.keepAlive(false);
    idleThread = thread;
  };
  const stop = () => {
    stopped ??= stopAll();
    return stopped;
  };
  return {
    nodes,
    uri: formatUri(addresses, config),
    connect: (clientOptions = {}) => connectTo(addresses, config, clientOptions),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
