import { MessageChannel } from 'node:worker_threads';
import { limits } from '../../base/index.ts';
import { memoryLimits } from '../../io/system/index.ts';
import type { NodeOrders } from './messages.ts';
import { ordersOf } from './options.ts';
import { NodeThread } from './thread.ts';
import { ThreadNode } from './thread-node.ts';
import type { RunningNode, StartNodeOptions } from './types.ts';

/**
 * Starts a node in this program, in a thread of its own, and resolves once it is in its cluster and may be asked. No signal of
 * the process is handled: stop the node before the program ends.
 *
 * @throws ClusterError with what was in the way, as `doozerd` tells it; ERR_TIMEOUT with what it waited for; ERR_CANCELLED by
 *   the signal. Nothing is left running then. An option that is none is a `TypeError`, a number beyond its bounds a `RangeError`.
 *
 * @example
 * const node = await startNode({ data: './data' });
 * const client = await node.connect();
 */
export async function startNode(options: StartNodeOptions = {}): Promise<RunningNode> {
  const orders = ordersOf(options);
  const thread = new NodeThread();
  // What a node that failed left of sockets and locks goes with its thread.
  const [node] = await startedIn(thread, 1, orders, options, () => thread.end());
  return node;
}

/** Resolves when all of `count` nodes may be asked; else ends the thread. `over`: as for `ThreadNode`. */
export async function startedIn(
  thread: NodeThread,
  count: number,
  orders: NodeOrders,
  options: StartNodeOptions,
  over: () => Promise<void>,
): Promise<[ThreadNode, ...ThreadNode[]]> {
  const { log, logLevel, signal, timeoutMs = limits.nodeStartMs } = options;
  const start = () => {
    const { port1, port2 } = new MessageChannel();
    return { node: new ThreadNode(port1, thread, orders, log, over), port: port2 };
  };
  const [first, ...more] = [start(), ...Array.from({ length: count - 1 }, start)];
  const all = [first, ...more];
  const logged = logLevel === undefined ? 'nowhere' : 'standard error';
  const logTo = log === undefined ? logged : 'program';
  // Read here, since the thread does not see the program's options. Its nodes share one heap, and leave half of
  // the process's memory to the program.
  const { heapBytes, processBytes } = memoryLimits();
  const share = { heapBytes: heapBytes / count, processBytes: processBytes / 2 / count };
  thread.run({
    orders: { ...orders, memoryLimits: share },
    logTo,
    ports: all.map(({ port }) => port),
  });
  try {
    await Promise.all(all.map(({ node }) => node.ready(timeoutMs, signal)));
    return [first.node, ...more.map(({ node }) => node)];
  } catch (error) {
    await thread.end();
    throw error;
  }
}
