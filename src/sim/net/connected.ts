import type { Prng } from '../../base/index.ts';
import { Client } from '../../client/index.ts';
import type { ClientWanted } from '../../server/lifecycle/index.ts';
import type { Process } from '../process.ts';
import { dialFrom } from './dial.ts';
import type { SimNet } from './net.ts';

/** Creates a client and resolves once it has connected to a node. */
export async function connected(
  net: SimNet,
  process: Process,
  prng: Prng,
  { openTimeoutMs = 5000, signal, ...rest }: ClientWanted,
): Promise<Client> {
  const client = new Client({ dial: dialFrom(net, process), clock: process, prng }, rest);
  try {
    await client.open({ timeoutMs: openTimeoutMs, ...(signal && { signal }) });
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
