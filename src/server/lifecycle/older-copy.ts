// Handles a data directory that is an older copy, such as a restored volume or a VM snapshot. The
// node stays passive until it has left the cluster under its old id. If the others need it for a
// quorum, it continues instead and treats its log as suspect.
import { type Lineage, limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Node, OlderCopyPlan } from '../node/index.ts';
import { askLed } from './ask.ts';
import { Awaited } from './patience.ts';
import { confirmRemoved } from './removal.ts';
import { hintsOf, type LifeParts } from './types.ts';

const lookAgainMs = 100;
const removeWithinMs = 3000;
/**
 * After this many failed removals, assume that the others may be unable to elect a leader without
 * this node.
 */
const triesMax = 3;

export type OlderCopyEnd =
  | {
      readonly kind: 'leave';
      readonly through: readonly string[];
      readonly lineage: Lineage | null;
    }
  | Extract<OlderCopyPlan, { kind: 'resume' }>;

/** Resolves to the decision on how this node continues, or to `null` if `signal` aborts. */
export async function settleOlderCopy(
  node: Node,
  life: LifeParts,
  known: Lineage | null,
  signal: AbortSignal,
): Promise<OlderCopyEnd | null> {
  const { world, logger } = life;
  const awaited = new Awaited(world.clock, logger);
  let isAlone = false;
  let tries = 0;
  while (!signal.aborted) {
    const plan = node.olderCopyPlan(tries >= triesMax);
    const through = [...new Set([...node.otherAddresses(), ...hintsOf(life.options)])];
    switch (plan.kind) {
      case 'resume':
        return plan;
      case 'yield':
        return { kind: 'leave', through, lineage: null };
      case 'leave':
        if (!isAlone) {
          // The original node may still be running under this id. Give the other members time to
          // report it.
          await pause(world.clock, limits.startConfirmMs, signal);
          const { kind } = node.olderCopyPlan();
          isAlone = kind !== 'wait' && kind !== 'yield';
          if (!isAlone) break;
        }
        try {
          const lineage = await leave(node, life, known, through, signal);
          return { kind: 'leave', through, lineage };
        } catch (error) {
          tries++;
          awaited.tell(`to leave the cluster: ${String(error)}`, false);
        }
        break;
      case 'wait':
        if (plan.for === null) {
          awaited.tell(
            'no other node is a voter, and this data directory is older than the state that the other nodes have seen: restore the newer directory, or run "doozerd new-epoch" to continue with this one',
            true,
          );
        } else if (plan.for.length > 0)
          awaited.tell(`for ${plan.for.join(', ')} to report their state`, false);
    }
    await pause(world.clock, lookAgainMs, signal);
  }
  return null;
}

/** Removes this node and has other members confirm the removal. @throws if they have no quorum. */
async function leave(
  node: Node,
  life: LifeParts,
  known: Lineage | null,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Lineage | null> {
  const { id } = node;
  const removed = await confirmRemoved(life, id, known, addresses, signal);
  if (removed !== null) return removed;
  await askLed(life, id, { addresses, signal }, (client) =>
    client.changeMembership({ kind: 'remove', id }, null, { timeoutMs: removeWithinMs, signal }),
  );
  const lineage = await confirmRemoved(life, id, known, addresses, signal);
  if (lineage === null) throw new Error('still a member');
  return lineage;
}
