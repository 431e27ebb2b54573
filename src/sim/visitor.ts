import { Client } from '../client/index.ts';
import type { Cluster } from './cluster.ts';
import { dialFrom } from './net/dial.ts';
import type { SimNet } from './net/net.ts';
import { Process } from './process.ts';

/**
 * Creates a client without a session on `net`, which is the network of either the lost or the
 * restored cluster.
 */
export function visitorOf(
  { addresses, world }: Cluster,
  net: SimNet,
  process = new Process(world),
): { readonly client: Client; readonly process: Process } {
  const client = new Client(
    { dial: dialFrom(net, process), clock: process, prng: world.chance('steady') },
    { addresses, clusterName: 'sim', sessionLengthMs: null },
  );
  return { client, process };
}
