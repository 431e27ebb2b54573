// Operators who change the members through the etcd API while the faults of a run occur.
import { isMember, isVoter, majority, type NodeId } from '../../src/base/index.ts';
import { findEntry, readRoster } from '../../src/core/roster/index.ts';
import type { TreeState } from '../../src/core/tree/index.ts';
import {
  grpcCodes,
  type Init,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from '../../src/protocol/etcd/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { firstAddresses } from '../options.ts';
import type { StepKind } from '../plan.ts';
import { SimProcess } from '../process.ts';
import { until } from '../until.ts';
import { drawWeighted } from '../weights.ts';
import { EtcdClient } from './client.ts';

const settleWithinMs = 40_000;
const addedMachinesMax = 2;
const promotingSteps: readonly StepKind[] = ['promote', 'replace', 'nameSlot', 'cutOff'];
const weights = { add: 3, mistype: 1, promote: 4, remove: 2, update: 1, moveLeader: 1 } as const;

/** Runs two operators, so that their changes conflict. Resolves when both have stopped. */
export async function runMemberOperators(cluster: SimCluster): Promise<void> {
  const { checkers, plan } = cluster;
  checkers.etcdChecker.members.hasNativePromotions = plan.steps.some(({ kind }) =>
    promotingSteps.includes(kind),
  );
  await Promise.all(['m0', 'm1'].map((name) => new MemberOperator(cluster, name).run()));
}

class MemberOperator {
  readonly #cluster: SimCluster;
  readonly #client: EtcdClient;

  constructor(cluster: SimCluster, name: string) {
    this.#cluster = cluster;
    this.#client = new EtcdClient(cluster, name, new SimProcess(cluster.world));
  }

  async run(): Promise<void> {
    const { prng, process } = this.#client;
    await this.#addMachine();
    while (!this.#cluster.haveFaultsStopped) {
      const action = drawWeighted([weights], prng);
      if (action === 'add') await this.#addMachine();
      else if (action === 'mistype') await this.#reserve(this.#drawUnusedUrl());
      else await this.#changeMember(action);
      await process.sleep(prng.below(500));
    }
  }

  async #addMachine(): Promise<void> {
    const cluster = this.#cluster;
    const { spares, voters } = cluster.plan.shape;
    const { length } = cluster.machines;
    if (length >= voters + spares + addedMachinesMax) return;
    await this.#reserve(`http://${firstAddresses[length]}`);
    // The node also starts after a failed call, which may still make its reservation.
    if (cluster.haveFaultsStopped || cluster.machines.length !== length) return;
    const machine = cluster.addMachine();
    if (machine !== null) cluster.startMachine(machine);
  }

  async #reserve(url: string): Promise<void> {
    const isLearner = this.#client.prng.below(2) === 0;
    const member = (await this.#call('memberAdd', { peerUrls: [url], isLearner }))?.member;
    if (member) this.#cluster.checkers.etcdChecker.members.acknowledgedAdds.add(member.id);
  }

  async #changeMember(action: 'promote' | 'remove' | 'update' | 'moveLeader'): Promise<void> {
    const { counts, members: check } = this.#cluster.checkers.etcdChecker;
    const listed = (await this.#call('memberList', {}))?.members ?? [];
    const candidates = listed.filter(({ isLearner }) => isLearner || action !== 'promote');
    const id = candidates[this.#client.prng.below(candidates.length || 1)]?.id;
    if (id === undefined) return;
    switch (action) {
      case 'promote':
        check.requestedPromotions.add(id);
        if (await this.#call('memberPromote', { id })) counts.learnersPromoted++;
        return;
      case 'remove':
        this.#cluster.hasOperatorShrunkCluster = true;
        check.requestedRemovals.add(id);
        if (await this.#call('memberRemove', { id })) check.acknowledgedRemovals.add(id);
        return;
      case 'update':
        await this.#call('memberUpdate', { id, peerUrls: [this.#drawUnusedUrl()] });
        return;
      case 'moveLeader':
        await this.#call('moveLeader', { targetId: id });
    }
  }

  #drawUnusedUrl(): string {
    return `http://nowhere:${1 + this.#client.prng.below(3)}`;
  }

  /** Returns `null` if the call fails. */
  async #call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>>,
  ): Promise<ResponseOf<Name> | null> {
    const connection = await this.#client.ensureConnection();
    if (connection === null || this.#cluster.haveFaultsStopped) return null;
    const result = await this.#client.call(connection, name, request, grpcCodes.failedPrecondition);
    const isFailure = result === null || 'code' in result;
    const { id = '', peerUrls = '' } = request as { id?: bigint; peerUrls?: string[] };
    this.#cluster.world.trace(
      () =>
        `-- ${name} ${id.toString(16)} ${peerUrls}: ${isFailure ? JSON.stringify(result) : 'ok'}`,
    );
    return isFailure ? null : result;
  }
}

/** Waits until the added voters vote and the removed nodes have exited. Returns the remaining machines. */
export async function settleMembers(
  cluster: SimCluster,
  core: readonly Machine[],
): Promise<readonly Machine[]> {
  const listRemaining = () => core.filter((machine) => !cluster.removedMachines.has(machine));
  const isSettled = (): boolean => {
    const state = cluster.findLeader()?.node?.view();
    const running = listRemaining().map(({ nodeId }) => nodeId);
    return state !== undefined && running.every((id) => id && hasFinalRole(state, id, running));
  };
  await until(cluster.world, isSettled, 'the members match the roster', settleWithinMs);
  const { rejoinedNodeIds } = cluster.checkers.etcdChecker.members;
  for (const machine of core) {
    if (cluster.machinesThatLostData.has(machine)) continue;
    for (const id of machine.everHostedNodeIds)
      if (id !== machine.dataDirectoryOwner) rejoinedNodeIds.add(id);
  }
  return listRemaining();
}

function hasFinalRole(state: TreeState, id: NodeId, running: readonly (NodeId | null)[]): boolean {
  const { membership } = state;
  const roster = readRoster(state);
  if (!isMember(membership, id) || roster.hasUnsavedJoins) return false;
  if (!roster.removedNodeIds.includes(id))
    return (
      !findEntry(roster, id)?.addedAs || isVoter(membership, id) || membership.parked.includes(id)
    );
  // A removed voter must stay while the quorum needs it.
  const others = membership.voters.filter((voter) => voter !== id);
  const available = others.filter((voter) => running.includes(voter));
  return isVoter(membership, id) && available.length < majority(others.length);
}
