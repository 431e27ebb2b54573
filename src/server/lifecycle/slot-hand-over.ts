// --hand-over-slot: a voter that is stopping changes places with a spare.
import { ClusterError, isVoter, type NodeId } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import { findObstacles, firstObstacle, isCaughtUp } from '../../core/health/index.ts';
import { slotPath } from '../../core/paths/index.ts';
import { findEntry, readRoster } from '../../core/roster/index.ts';
import { pause } from '../../io/async/index.ts';
import type { MemberChange } from '../../protocol/native/index.ts';
import type { Node } from '../node/index.ts';
import { queryCluster, queryNode } from './query.ts';
import type { InstanceDeps } from './types.ts';

type Context = { readonly node: Node; readonly deps: InstanceDeps; readonly signal: AbortSignal };
type Member = Health['members'][number];

const retryMs = 50;
/** If all voters are stopping, each must lead long enough for the others to hand over. */
const leadingMsMin = 500;
/** A leader or spare that has just stopped must not use up the time for the others. */
const timeoutMs = 1000;

/**
 * Replaces this voter with a ready spare in one membership change, and logs the result. Retries until
 * `signal` aborts, because other voters may be handing over at the same time.
 */
export async function handOverSlot(
  node: Node,
  deps: InstanceDeps,
  signal: AbortSignal,
): Promise<void> {
  const { env, logger } = deps;
  const { membership } = node.status().raft;
  if (!isVoter(membership, node.id)) return;
  if (membership.learners.every((id) => membership.parked.includes(id)))
    return logger.info({ why: 'the cluster has no spare' }, 'stopping as a voter');
  let reason = 'the change did not finish in time';
  do {
    try {
      await takeStep({ node, deps, signal });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (!signal.aborted) reason = error.message;
    }
    await pause(env.clock, retryMs, signal);
    // Only an applied membership is certain to be committed.
    const { membership: applied, raft } = node.status();
    if (!isVoter(applied, node.id) && !isVoter(raft.membership, node.id))
      return logger.info({ voters: applied.voters }, 'slot handed over');
  } while (!signal.aborted);
  logger.error({ why: reason }, 'the hand-over of the slot is not confirmed');
}

async function takeStep(context: Context): Promise<void> {
  const { deps, node, signal } = context;
  const { leadingForMs, raft } = node.status();
  const { leader, membership, membershipAt } = raft;
  if (!membership.voters.includes(node.id)) return;
  const isSoleVoter = membership.voters.length === 1;
  if (leader === node.id && !isSoleVoter) {
    if ((leadingForMs ?? 0) >= leadingMsMin) await node.transferLeadership(null);
    return;
  }
  const leaderAddress = leader === null ? undefined : membership.addresses.get(leader);
  if (leaderAddress === undefined)
    throw new ClusterError('ERR_NO_LEADER', 'this node knows no leader');
  const target = { addresses: [leaderAddress], openTimeoutMs: timeoutMs, sessionLengthMs: null };
  await queryCluster(deps, node.id, { ...target, signal }, async (client) => {
    const { members } = await client.admin.health({ signal, timeoutMs });
    const slot = members.find(({ id }) => id === node.id)?.slot ?? null;
    // The leader would undo the demotion of a voter that etcd's MemberAdd has requested.
    const park = findEntry(readRoster(node.view()), node.id)?.addedAs === 'voter';
    const change = (to: MemberChange) =>
      client.admin.changeMembership(to, membershipAt, { signal, timeoutMs });
    if (slot === null && !isSoleVoter) return change({ kind: 'demote', id: node.id, park });
    const spare = await findReadySpare(context, members, isSoleVoter);
    if (!isSoleVoter) return change({ kind: 'replace', out: node.id, in: spare, keep: true, park });
    // A leader cannot replace itself, so its successor must vote first.
    if (slot !== null) await client.set(slotPath(slot), spare, { signal });
    return change({ kind: 'promote', id: spare });
  });
}

async function findReadySpare(
  context: Context,
  members: readonly Member[],
  mayHaveSlot: boolean,
): Promise<NodeId> {
  const { node } = context;
  const others = members.filter((member) => member.id !== node.id && isCaughtUp(member, node));
  const spares = others.filter(
    ({ part, slot, unlinked = [] }) =>
      part === 'spare' &&
      (slot === null || mayHaveSlot) &&
      !others.some(({ id }) => unlinked.includes(id)),
  );
  return Promise.any(spares.map((spare) => checkReady(context, spare))).catch(() => {
    throw noSpareError();
  });
}

/** Asks the spare itself, because the leader does not know whether it is stopping too. */
async function checkReady(
  { deps, node, signal }: Context,
  { address, id }: Member,
): Promise<NodeId> {
  const { alarms, life, nodeId } = await queryNode(
    deps,
    node.id,
    address,
    timeoutMs,
    signal,
    (client) => client.admin.health({ signal, timeoutMs }),
  );
  const isReady =
    nodeId === id &&
    life === 'ready' &&
    firstObstacle(findObstacles(alarms), 'ready') === null &&
    !alarms.some(({ name }) => name === 'disk-full');
  if (!isReady) throw noSpareError();
  return id;
}

const noSpareError = (): ClusterError =>
  new ClusterError(
    'ERR_MEMBERSHIP_REFUSED',
    'no spare is ready, caught up and connected to the other voters',
  );
