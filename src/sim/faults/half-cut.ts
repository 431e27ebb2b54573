import type { Cluster } from '../cluster.ts';
import type { Machine } from '../machine.ts';
import { clientsWay } from '../net/network.ts';

/**
 * Keeps the machine running but partly partitioned: it cannot receive, or cannot send, or is
 * connected to only one peer. No client can reach it. The rest of the cluster must be unaffected.
 */
export function cutHalf(cluster: Cluster, machine: Machine): void {
  const { net, machines, world } = cluster;
  cluster.netTouched = true;
  // Use the same mode for all machines: in the last mode two of them may see different peers, only
  // one of which can be leader.
  const how = world.chance('half cut').below(3);
  const chance = world.chance(`half cut ${machine.name}`);
  const others = machines.filter((other) => other !== machine);
  const seen = others[chance.below(others.length)];
  world.say(
    () => `-- ${machine.name} is partly partitioned: mode ${how}, peer ${seen?.name ?? 'none'}`,
  );
  if (machine.state === 'paused') machine.resume();
  for (const other of others) {
    if (how === 2 && other === seen) continue;
    if (how !== 1) net.block(other.address, machine.address);
    if (how !== 0) net.block(machine.address, other.address);
  }
  net.block(clientsWay, machine.address);
  net.block(machine.address, clientsWay);
}
