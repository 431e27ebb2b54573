import { createPrng, type Prng } from '../../src/base/index.ts';
import { type Client, ClusterError, connect, put } from '../../src/client/connect/index.ts';
import type { Scratch } from '../support/processes.ts';
import { pause } from '../support/wait.ts';
import type { StopWriters, Write } from './check.ts';

export const libraryClients = {
  session: 'library with a session',
  sessionless: 'library without a session',
} as const;

/** Starts a client of each kind for each address, and for all addresses together. */
export async function startLibraryWriters(
  scratch: Scratch,
  addresses: readonly string[],
  seed: number,
): Promise<StopWriters> {
  const random = createPrng(seed);
  const writes: Write[] = [];
  const loops: Promise<void>[] = [];
  let isRunning = true;
  const work = async (client: Client, name: string, source: Pick<Write, 'client' | 'address'>) => {
    for (let n = 0; isRunning && !scratch.isClosing; n++) {
      const value = `${name}.${n}`;
      const result = await write(client, `/at-most-once/${name}`, value, random);
      writes.push({ value, ...source, ...result });
      await pause(random.below(400));
    }
  };
  for (const [i, address] of [...addresses, ''].entries()) {
    for (const [kind, label] of Object.entries(libraryClients)) {
      const client = await connect({
        addresses: address === '' ? addresses : [address],
        onlyThese: true,
        openTimeoutMs: 30_000,
        ...(label === libraryClients.sessionless && { sessionLengthMs: null }),
      });
      scratch.atEnd(() => client.close());
      loops.push(work(client, `${kind}-${address === '' ? 'any' : i}`, { client: label, address }));
    }
  }
  const finished = Promise.allSettled(loops);
  return async () => {
    isRunning = false;
    for (const result of await finished) if (result.status === 'rejected') throw result.reason;
    return writes;
  };
}

async function write(
  client: Client,
  path: string,
  value: string,
  random: Prng,
): Promise<Pick<Write, 'outcome' | 'error'>> {
  // A longer timeout leaves the library time to send the write again after a failover.
  const timeoutMs = 5 + random.below(random.below(4) === 0 ? 3000 : 200);
  const options =
    random.below(4) === 0 ? { signal: AbortSignal.timeout(timeoutMs) } : { timeoutMs };
  try {
    if (random.below(2) === 0) await client.set(path, value, options);
    else await client.transact({ ifTrue: [put(path, value)] }, options);
    return { outcome: 'acknowledged', error: '' };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { outcome: error.effect, error: `${error.code}: ${error.message}` };
  }
}
