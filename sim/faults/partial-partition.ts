import type { SimCluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { clientsAddress } from '../net/network.ts';

/**
 * Keeps the machine running but partly partitioned: it cannot receive, or cannot send, or is
 * connected to only one peer. No client can reach it. The rest of the cluster must be unaffected.
 */
export function partitionPartly(cluster: SimCluster, machine: Machine): void {
  const { net, machines, world } = cluster;
  cluster.hadNetworkFault = true;
  // Use the same mode for all machines. In the single-peer mode, two machines may be connected to
  // different peers, only one of which can be leader.
  const mode = world.createPrng('half cut').below(3);
  const prng = world.createPrng(`half cut ${machine.name}`);
  const others = machines.filter((other) => other !== machine);
  const peer = others[prng.below(others.length)];
  world.trace(
    () => `-- ${machine.name} is partly partitioned: mode ${mode}, peer ${peer?.name ?? 'none'}`,
  );
  if (machine.state === 'paused') machine.resume();
  for (const other of others) {
    if (mode === 2 && other === peer) continue;
    if (mode !== 1) net.block(other.address, machine.address);
    if (mode !== 0) net.block(machine.address, other.address);
  }
  net.block(clientsAddress, machine.address);
  net.block(machine.address, clientsAddress);
}
