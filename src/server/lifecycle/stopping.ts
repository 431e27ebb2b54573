import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { Node } from '../node/index.ts';
import { ask } from './ask.ts';
import { hintsOf, type LifeParts } from './types.ts';

const withinMs = 2000;
const lookMs = 10;

/**
 * Prepares a node for shutdown. It transfers leadership to another voter, and an in-memory node
 * leaves the cluster permanently. Each step is limited to `stepTimeoutMs`, and a failure does not
 * prevent the shutdown. If a backup is configured, the last writes are copied to it.
 */
export async function handOver(node: Node, life: LifeParts): Promise<void> {
  const lastCopy = life.world.backup?.lastCopy;
  node.drain(lastCopy === undefined);
  await Promise.all([giveUpLeadership(node, life), lastCopy && copied(node, life, lastCopy)]);
}

/**
 * Waits for pending proposals and then flushes the backup. The node accepts no new writes by now,
 * so every acknowledged write is committed locally.
 */
async function copied(
  node: Node,
  { world: { clock } }: LifeParts,
  lastCopy: () => Promise<void>,
): Promise<void> {
  const untilMs = clock.now() + withinMs;
  const never = new AbortController().signal;
  while (node.counts().proposalsWaiting > 0 && clock.now() < untilMs) {
    await pause(clock, lookMs, never);
  }
  await lastCopy();
}

async function giveUpLeadership(node: Node, life: LifeParts): Promise<void> {
  const { options, world } = life;
  const { id } = node;
  const { raft } = node.status();
  const members = node.otherAddresses();
  // A node that has just attached may not know the members yet.
  const addresses = members.length > 0 ? members : hintsOf(options);
  if (addresses.length === 0) return;
  if (raft.role === 'leader') await soon(world.clock, () => node.transferLeadership(null));
  if (options.dataFolder !== null) return;
  await soon(world.clock, (signal) =>
    ask(life, id, { addresses, signal }, (client) =>
      client.changeMembership({ kind: 'remove', id }, null, { signal }),
    ),
  );
}

/** Runs `action` and aborts it after `stepTimeoutMs`. */
async function soon(clock: Clock, what: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const over = new AbortController();
  const done = what(over.signal).catch(() => {});
  await Promise.race([done, pause(clock, withinMs, over.signal)]);
  over.abort();
}
