import type { Prng } from '../../base/index.ts';
import { Client } from '../../client/index.ts';
import type { NodeClientOptions } from '../../server/lifecycle/index.ts';
import type { SimProcess } from '../process.ts';
import { createSimDial } from './dial.ts';
import type { SimNet } from './net.ts';

/** Creates a client and resolves once it has connected to a node. */
export async function connectClient(
  net: SimNet,
  process: SimProcess,
  prng: Prng,
  { openTimeoutMs = 5000, signal, ...rest }: NodeClientOptions,
): Promise<Client> {
  const client = new Client({ dial: createSimDial(net, process), clock: process, prng }, rest);
  try {
    await client.open({ timeoutMs: openTimeoutMs, ...(signal && { signal }) });
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
