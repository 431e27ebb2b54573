import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, limits } from '../../base/index.ts';
import type { Client } from '../../client/connect/index.ts';
import { getCable, registerTestClock } from '../../client/connect/routed/index.ts';
import { ClusterClock } from './cluster-clock.ts';
import { ClusterMember } from './cluster-member.ts';
import { connectTo, formatNodeUri } from './connecting.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import { resolveNodeConfig } from './options.ts';
import { rejectOtherProcesses } from './other-processes.ts';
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
  'seedCount',
  'web',
  'webEdit',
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
  thread.setKeepsProcessAlive(true);
  try {
    return {
      nodes: await startNodesInThread(thread, { target: 'cluster', count }, config, options),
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
  // The signal applies only to the first start.
  const { signal: _, ...restartOptions } = nodeOptions;
  return manageCluster(nodes, thread, config, restartOptions);
}

function manageCluster(
  first: readonly ThreadNode[],
  thread: NodeThread,
  config: EmbeddedNodeConfig,
  options: StartNodeOptions,
): RunningCluster {
  const addresses = first.map(({ address }) => address);
  const clients = new Set<Promise<Client>>();
  let stopped: Promise<void> | null = null;
  const trackClient = (connecting: Promise<Client>): Promise<Client> => {
    clients.add(connecting);
    return connecting;
  };
  const restart = async (target: number): Promise<ThreadNode> => {
    if (stopped !== null)
      throw new ClusterError('ERR_STOPPED', 'Cannot start the node: its cluster was stopped');
    return (await startNodesInThread(thread, { target, count: 1 }, config, options))[0];
  };
  const isComplete = (): boolean => stopped === null && nodes.every((node) => node.isRunning);
  const onRestarted = () => waitForVoters(nodes, config, isComplete, options.timeoutMs);
  const nodes: readonly ClusterMember[] = first.map(
    (node, i) => new ClusterMember(node, { restart: () => restart(i), onRestarted, trackClient }),
  );
  const checkRunning = (): void => {
    if (stopped !== null)
      throw new ClusterError('ERR_STOPPED', 'Cannot advance the time: the cluster was stopped');
  };
  const clock = new ClusterClock({
    skip: async (ms) => {
      checkRunning();
      await thread.skipTime(ms);
    },
    checkProcesses: async () => {
      checkRunning();
      await using client = await connectTo(addresses, config, {});
      await rejectOtherProcesses(client, clock.nowMs());
    },
  });
  const clusterIds = first.flatMap(({ clusterId }) => clusterId ?? []);
  const unregisterClock = registerTestClock([...clusterIds, ...addresses], clock);
  const stopAll = async () => {
    await Promise.allSettled(
      [...clients].map(async (client) => (await client).close({ force: true })),
    );
    unregisterClock();
    await Promise.all(nodes.map((node) => node.crash()));
    const errors = await Promise.all(nodes.map(({ ended }) => ended));
    if (idleThread !== null || errors.some((error) => error !== null)) return thread.terminate();
    thread.discardCluster();
    thread.setKeepsProcessAlive(false);
    idleThread = thread;
  };
  const stop = () => {
    stopped ??= stopAll();
    return stopped;
  };
  return {
    nodes,
    uri: formatNodeUri(addresses, config),
    connect: (clientOptions = {}) => trackClient(connectTo(addresses, config, clientOptions)),
    advance: clock.advance,
    now: () => new Date(clock.nowMs()),
    cutOff: (client) => getCable(client).cut(),
    reconnect: (client) => getCable(client).reconnect(),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

const pollIntervalMs = 20;

/** Resolves when all nodes are voters and serve requests, or as soon as `isComplete` returns false. */
async function waitForVoters(
  nodes: readonly ClusterMember[],
  config: EmbeddedNodeConfig,
  isComplete: () => boolean,
  timeoutMs: number = limits.nodeStartMs,
): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  const isVoter = async ({ address, id }: ClusterMember): Promise<boolean> => {
    await using client = await connectTo([address], config, {
      onlyThese: true,
      openTimeoutMs: 500,
    });
    await client.revision({ timeoutMs: 500 });
    const { outgoing, voters } = (await client.admin.members()).membership;
    return outgoing === null && voters.some((voter) => voter === id);
  };
  while (isComplete()) {
    const states = await Promise.all(nodes.map((node) => isVoter(node).catch(() => false)));
    const late = nodes[states.indexOf(false)];
    if (late === undefined) return;
    if (performance.now() > endMs) {
      const reason = `${late.address} did not become a voter within ${timeoutMs / 1000} s`;
      throw new ClusterError('ERR_TIMEOUT', `Cannot start the node: ${reason}`);
    }
    await sleep(pollIntervalMs);
  }
}
