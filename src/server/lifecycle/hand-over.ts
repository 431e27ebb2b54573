import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { Node } from '../node/index.ts';
import { queryCluster } from './query.ts';
import { handOverSlot } from './slot-hand-over.ts';
import { configuredAddresses, type InstanceDeps } from './types.ts';

const stepTimeoutMs = 2000;
const pollIntervalMs = 10;

/**
 * Prepares a node for shutdown. It hands over its slot if so configured, transfers leadership to
 * another voter, and an in-memory node leaves the cluster permanently. Each step has a time limit, and
 * a failure does not prevent the shutdown. If a backup is configured, the last writes are copied to it.
 */
export async function handOver(node: Node, deps: InstanceDeps): Promise<void> {
  if (deps.options.handsOverSlot) {
    node.drain();
    const action = (signal: AbortSignal) => handOverSlot(node, deps, signal);
    await runWithTimeout(deps.env.clock, action, limits.slotHandOverMs);
  }
  const flush = deps.env.backup?.flush;
  node.drain(flush === undefined);
  await Promise.all([giveUpLeadership(node, deps), flush && flushBackup(node, deps, flush)]);
}

/**
 * Waits for pending proposals and then flushes the backup. The node accepts no new writes by now,
 * so every acknowledged write is committed locally.
 */
async function flushBackup(
  node: Node,
  { env: { clock } }: InstanceDeps,
  flush: () => Promise<void>,
): Promise<void> {
  const untilMs = clock.now() + stepTimeoutMs;
  const never = new AbortController().signal;
  while (node.counts().proposalsWaiting > 0 && clock.now() < untilMs) {
    await pause(clock, pollIntervalMs, never);
  }
  await flush();
}

async function giveUpLeadership(node: Node, deps: InstanceDeps): Promise<void> {
  const { options, env } = deps;
  const { id } = node;
  const { raft } = node.status();
  const members = node.otherAddresses();
  // A node that has just attached may not know the members yet.
  const addresses = members.length > 0 ? members : configuredAddresses(options);
  if (addresses.length === 0) return;
  if (raft.role === 'leader') await runWithTimeout(env.clock, () => node.transferLeadership(null));
  if (options.dataDirectory !== null && options.leavesOnStop !== true) return;
  await runWithTimeout(env.clock, (signal) =>
    queryCluster(deps, id, { addresses, signal }, (client) =>
      client.admin.changeMembership({ kind: 'remove', id }, null, { signal }),
    ),
  );
}

/** Runs `action` and aborts it after `timeoutMs`. */
async function runWithTimeout(
  clock: Clock,
  action: (signal: AbortSignal) => Promise<unknown>,
  timeoutMs = stepTimeoutMs,
): Promise<void> {
  const controller = new AbortController();
  const done = action(controller.signal).catch(() => {});
  await Promise.race([done, pause(clock, timeoutMs, controller.signal)]);
  controller.abort();
}
