import type { Prng } from '../../src/base/index.ts';
import { Client } from '../../src/client/index.ts';
import type { Dial } from '../../src/io/interfaces/index.ts';
import type { NodeClientOptions } from '../../src/server/lifecycle/index.ts';
import type { SimProcess } from '../process.ts';
import { createSimDial } from './dial.ts';
import type { SimNet } from './net.ts';

/** Creates a client and resolves once it has connected to a node. */
export async function connectClient(
  net: SimNet,
  process: SimProcess,
  prng: Prng,
  { openTimeoutMs = 5000, signal, via, ...rest }: NodeClientOptions,
): Promise<Client> {
  const { connect } = createSimDial(net, process);
  const dial: Dial = {
    connect: (to, ...args) => connect((to === rest.addresses[0] && via) || to, ...args),
  };
  const client = new Client({ dial, clock: process, prng }, rest);
  try {
    await client.open({ timeoutMs: openTimeoutMs, ...(signal && { signal }) });
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
