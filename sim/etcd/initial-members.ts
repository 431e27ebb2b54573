// The start of a cluster from etcd's list of initial members, of which a majority suffices.
import { majority, must, type Prng } from '../../src/base/index.ts';
import { readRoster } from '../../src/core/roster/index.ts';
import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { drawPartition } from '../net/shapes.ts';
import { SimProcess } from '../process.ts';
import { sleep, until } from '../until.ts';
import { Violation } from '../witness.ts';
import { writeUntilAcknowledged } from '../write-until-acknowledged.ts';

const faultsMs = 16_000;
const withinMs = 40_000;

/** Resolves when all initial members vote. A second cluster violates the rules of the log. */
export async function startInitialMembers(cluster: SimCluster): Promise<void> {
  const { checkers, machines, plan, world } = cluster;
  const prng = world.createPrng('initial members');
  while (machines.length < plan.shape.voters) cluster.addMachine();
  if (prng.below(3) === 0) await startMajority(cluster, prng);
  else await startWithFaults(cluster, prng);
  for (const machine of machines) machine.start([]);
  const isComplete = (): boolean => {
    const state = cluster.findLeader()?.node?.view();
    if (!state || readRoster(state).entries.some(({ nodeId }) => nodeId === null)) return false;
    const { outgoing, voters } = checkers.membership;
    return outgoing === null && machines.every(({ nodeId }) => nodeId && voters.includes(nodeId));
  };
  await until(world, isComplete, 'all initial members vote, and none is unstarted', withinMs);
  if (plan.shape.silenceMs === 0) await checkWipedMemberExits(cluster, pick(machines, prng));
}

const pick = (machines: readonly Machine[], prng: Prng): Machine =>
  must(machines[prng.below(machines.length)], 'there must be a machine');

async function startMajority(cluster: SimCluster, prng: Prng): Promise<void> {
  const { machines, onViolation, operatorClient, world } = cluster;
  const chosen = new Set<Machine>();
  while (chosen.size < majority(machines.length)) chosen.add(pick(machines, prng));
  for (const machine of chosen) world.after(prng.below(3000), () => machine.start([]));
  let isWritten = false;
  writeUntilAcknowledged(operatorClient, new SimProcess(world), () => false).then(() => {
    isWritten = true;
  }, onViolation);
  await until(world, () => isWritten, 'a majority of the initial members serve', withinMs);
}

async function startWithFaults(cluster: SimCluster, prng: Prng): Promise<void> {
  const { addresses, machines, world } = cluster;
  const endMs = world.nowMs + faultsMs;
  for (const machine of machines)
    world.after(prng.below(prng.below(3) === 0 ? faultsMs : 300), () => machine.start([]));
  while (world.nowMs < endMs) {
    const machine = pick(machines, prng);
    const forMs = 200 + prng.below(7000);
    cluster.partition(drawPartition(addresses, prng.below(2 ** 30), machine.address), forMs);
    if (prng.below(2) === 0) {
      cluster.everFaultedMachines.add(machine);
      machine[prng.below(2) === 0 ? 'kill' : 'cutPower']();
      world.after(prng.below(forMs), () => machine.start([]));
    }
    await sleep(world, forMs);
  }
}

/** Starts a voter without its data, as if its volume were not mounted, and then with it. */
async function checkWipedMemberExits(cluster: SimCluster, machine: Machine): Promise<void> {
  const { checkers, machines, net, rollbackChecker: observer, world } = cluster;
  cluster.everFaultedMachines.add(machine);
  machine.kill();
  const wiped = cluster.createReplacement(machine, { net, observer, onCopyReport: () => {} });
  wiped.start([]);
  wiped.preventRestart();
  const hasJoined = (): boolean => checkers.membership.addresses.size > machines.length;
  await until(
    world,
    () => wiped.state === 'down' || hasJoined(),
    'the wiped member exits',
    withinMs,
  );
  if (hasJoined())
    throw new Violation('etcdMembers', `${wiped.name} joined beside its former self`);
  machine.start([]);
}
