import { Client } from '../src/client/index.ts';
import type { SimCluster } from './cluster.ts';
import { createSimDial } from './net/dial.ts';
import type { SimNet } from './net/net.ts';
import { getSecret } from './options.ts';
import { SimProcess } from './process.ts';

/**
 * Creates a client without a session on `net`, which is the network of either the lost or the
 * restored cluster.
 */
export function createSessionlessClient(
  { addresses, plan, world }: SimCluster,
  net: SimNet,
  process = new SimProcess(world),
): { readonly client: Client; readonly process: SimProcess } {
  const client = new Client(
    { dial: createSimDial(net, process), clock: process, prng: world.createPrng('steady') },
    { addresses, clusterName: 'sim', secret: getSecret(plan), sessionLengthMs: null },
  );
  return { client, process };
}
