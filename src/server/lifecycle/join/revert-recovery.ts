// Handles a reverted data directory, such as a restored volume or a VM snapshot.
// The node stays passive until it has left the cluster under its old id. If the others need it for
// a quorum, it continues instead and assumes that its log may lack acknowledged entries. The same
// steps serve a node whose entries the others have lost, except that it cannot continue with its log.
import { getAdvice, type Lineage, limits } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Node, RecoveryPlan } from '../../node/index.ts';
import { queryWithLeader, scaleTimeout } from '../query.ts';
import { configuredAddresses, type InstanceDeps } from '../types.ts';
import { WaitLogger } from '../wait-logger.ts';
import { confirmRemoved, PermanentRemovalError } from './removal.ts';

const pollIntervalMs = 100;
const removeTimeoutMs = 3000;
/**
 * After this many failed removals, assume that the others may be unable to elect a leader without
 * this node.
 */
const removalAttemptsMax = 3;

export type RecoveryOutcome =
  | {
      readonly kind: 'leave';
      readonly joinAddresses: readonly string[];
      readonly lineage: Lineage | null;
    }
  | { readonly kind: 'stayOut'; readonly error: PermanentRemovalError }
  | Extract<RecoveryPlan, { kind: 'resume' }>;

/** Resolves to the decision on how this node continues, or to `null` if `signal` aborts. */
export async function recoverFromRevert(
  node: Node,
  deps: InstanceDeps,
  known: Lineage | null,
  signal: AbortSignal,
): Promise<RecoveryOutcome | null> {
  const { env, logger } = deps;
  const waitLogger = new WaitLogger(env.clock, logger);
  let isOnlyInstance = false;
  let attempts = 0;
  while (!signal.aborted) {
    const plan = node.planRecovery(attempts >= removalAttemptsMax);
    const joinAddresses = [
      ...new Set([...node.otherAddresses(), ...configuredAddresses(deps.options)]),
    ];
    // A node without a disk cannot keep its id, so it waits until the others can do without it.
    if (plan.kind === 'resume' && deps.options.dataDirectory !== null) return plan;
    switch (plan.kind) {
      case 'yield':
        return { kind: 'leave', joinAddresses, lineage: null };
      case 'resume':
      case 'leave':
        if (!isOnlyInstance) {
          // The original node may still be running under this id. Give the other members time to
          // report it.
          await pause(env.clock, limits.startConfirmMs, signal);
          const { kind } = node.planRecovery();
          isOnlyInstance = kind !== 'wait' && kind !== 'yield';
          if (!isOnlyInstance) break;
        }
        try {
          const lineage = await leave(node, deps, known, joinAddresses, signal);
          return { kind: 'leave', joinAddresses, lineage };
        } catch (error) {
          if (error instanceof PermanentRemovalError) return { kind: 'stayOut', error };
          attempts++;
          waitLogger.report(`to leave the cluster: ${String(error)}`, false);
        }
        break;
      case 'wait':
        if (plan.awaitedMembers === null) {
          waitLogger.report(
            `no other node is a voter, and this data directory is older than the state that the other nodes have seen: restore the newer directory, or use ${getAdvice(deps.options.program).newEpoch} to continue with this one`,
            true,
          );
        } else if (plan.awaitedMembers.length > 0)
          waitLogger.report(`for ${plan.awaitedMembers.join(', ')} to report their state`, false);
    }
    await pause(env.clock, pollIntervalMs, signal);
  }
  return null;
}

/** Removes this node and has other members confirm the removal. @throws if they have no quorum. */
async function leave(
  node: Node,
  deps: InstanceDeps,
  known: Lineage | null,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Lineage | null> {
  const { id } = node;
  const removed = await confirmRemoved(deps, id, known, addresses, signal);
  if (removed !== null) return removed;
  await queryWithLeader(deps, id, { addresses, signal }, (client) =>
    client.admin.changeMembership({ kind: 'remove', id }, null, {
      timeoutMs: scaleTimeout(deps, removeTimeoutMs),
      signal,
    }),
  );
  const lineage = await confirmRemoved(deps, id, known, addresses, signal);
  if (lineage === null) throw new Error('this node is still a member');
  return lineage;
}
