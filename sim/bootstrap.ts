import { slotPath } from '../src/core/paths/index.ts';
import type { SimCluster } from './cluster.ts';
import { startInitialMembers } from './etcd/initial-members.ts';
import { until } from './until.ts';

const bootstrapTimeoutMs = 20_000;

/**
 * Starts the machines of the plan. Resolves when they form one cluster with all voter slots filled.
 */
export async function bootstrap(cluster: SimCluster): Promise<void> {
  const { checkers, machines, plan, world } = cluster;
  const { voters } = plan.shape;
  if (plan.hasInitialMembers) await startInitialMembers(cluster);
  else if (cluster.backupStore === null) await bootstrapFromFirst(cluster);
  else startAll(cluster);
  const isFull = (): boolean => checkers.membership.voters.length === voters;
  await until(world, isFull, 'all slots are filled', bootstrapTimeoutMs);
  const areUp = (): boolean => machines.every(({ isUp }) => isUp);
  await until(world, areUp, 'all nodes are up', bootstrapTimeoutMs);
}

/** Bootstraps the first node and attaches the others to it. */
async function bootstrapFromFirst(cluster: SimCluster): Promise<void> {
  const { voters, spares } = cluster.plan.shape;
  const first = cluster.addMachine();
  first?.start([]);
  await until(
    cluster.world,
    () => first?.isUp === true,
    'the bootstrap node is up',
    bootstrapTimeoutMs,
  );
  for (let i = 1; i < voters + spares; i++) {
    const machine = cluster.addMachine();
    if (machine === null) break;
    cluster.startMachine(machine);
    if (i < voters) await cluster.operatorClient.set(slotPath(`${i}`), '');
  }
}

/**
 * Starts all nodes with each other's addresses as seeds, as they will be started for a restore from
 * backup.
 */
function startAll(cluster: SimCluster): void {
  const { voters, spares } = cluster.plan.shape;
  for (let i = 0; i < voters + spares; i++) {
    const machine = cluster.addMachine();
    if (machine !== null) cluster.startMachine(machine);
  }
}
