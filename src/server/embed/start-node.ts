import { setTimeout as delay } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';
import { limits } from '../../base/index.ts';
import { memoryLimits } from '../../io/system/index.ts';
import type { EmbeddedNodeConfig, StartTarget } from './messages.ts';
import { resolveNodeConfig } from './options.ts';
import { NodeThread } from './thread.ts';
import { ThreadNode } from './thread-node.ts';
import type { RunningNode, StartNodeOptions } from './types.ts';

/**
 * Starts a node in a worker thread of this program, and resolves once it has joined its cluster and
 * is ready for requests. It installs no signal handlers, so stop the node before the program exits.
 *
 * @throws `ClusterError` with the same reason that `doozerd` would report; ERR_TIMEOUT with the
 * step that it was waiting for; ERR_CANCELLED if the signal is aborted; `TypeError` for an invalid
 * option; `RangeError` for a number out of range. Nothing is left running after an error.
 *
 * @example
 * const node = await startNode({ data: './data' });
 * const client = await node.connect();
 */
export async function startNode(options: StartNodeOptions = {}): Promise<RunningNode> {
  const config = resolveNodeConfig(options);
  const thread = new NodeThread();
  const [node] = await startNodesInThread(thread, { target: 'node', count: 1 }, config, options);
  return node;
}

/**
 * Starts `count` nodes and resolves when all are ready. Terminates the thread on failure, unless
 * other members of a cluster run in it.
 */
export async function startNodesInThread(
  thread: NodeThread,
  { target, count }: { readonly target: StartTarget; readonly count: number },
  config: EmbeddedNodeConfig,
  options: StartNodeOptions,
): Promise<[ThreadNode, ...ThreadNode[]]> {
  const { log, logLevel, signal, timeoutMs = limits.nodeStartMs } = options;
  // Terminating the thread releases any sockets and locks that a failed node left behind.
  const afterExit = async () => (target === 'node' ? thread.terminate() : undefined);
  const start = () => {
    const { port1, port2 } = new MessageChannel();
    return { node: new ThreadNode(port1, thread, config, log, afterExit), port: port2 };
  };
  const [first, ...more] = [start(), ...Array.from({ length: count - 1 }, start)];
  const all = [first, ...more];
  const defaultLogTo = logLevel === undefined ? 'nowhere' : 'standard error';
  const logTo = log === undefined ? defaultLogTo : 'program';
  // Read the memory limits here, because the worker thread does not see the program's Node options.
  // The nodes share one heap, and leave half of the process's memory to the program.
  const { heapBytes, processBytes } = memoryLimits();
  const share = { heapBytes: heapBytes / count, processBytes: processBytes / 2 / count };
  thread.startNodes({
    target,
    config: { ...config, memoryLimits: share },
    logTo,
    ports: all.map(({ port }) => port),
  });
  try {
    await Promise.all(all.map(({ node }) => node.waitUntilReady(timeoutMs, signal)));
    return [first.node, ...more.map(({ node }) => node)];
  } catch (error) {
    if (typeof target !== 'number') await thread.terminate();
    // The next start needs the node's port, but a start that hangs cannot be stopped.
    else
      await Promise.race([
        first.node.stopWithoutHandover(),
        delay(limits.stopMs, 0, { ref: false }),
      ]);
    throw error;
  }
}
