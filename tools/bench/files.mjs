// Writes many files to doozer or etcd quickly, in transactions.
import { loadModule } from './load-module.mjs';
import { connectTo } from './nodes.mjs';
import { runForOutput } from './processes.mjs';

/** The number of files that are being written at a time. */
const filesInFlight = 4096;
const transactionsInFlightMax = 256;

/** Returns the path of file `n`, as the load generators name it. */
export const benchPath = (n) => `/bench/k${String(n).padStart(7, '0')}`;

/**
 * Writes `count` files of `size` bytes under /bench.
 *
 * @param batch The number of files per transaction, at most 128.
 * @param toTerms Returns the options of the put of file `n`, for doozer.
 */
export async function writeFiles({ tools }, cluster, { count, size, batch = 128, toTerms }) {
  if (cluster.system === 'etcd') {
    const words = { op: 'load', addrs: cluster.addresses[0], keys: count, size, depth: batch };
    const args = Object.entries(words).map(([name, value]) => `${name}=${value}`);
    await runForOutput(tools.etcd.command, [...tools.etcd.words, ...args]);
    return;
  }
  const { put } = await loadModule('client');
  const body = new Uint8Array(size).map((_, i) => (i * 31) & 255);
  const client = await connectTo(...cluster.addresses);
  let next = 0;
  const write = async () => {
    while (next < count) {
      const ifTrue = [];
      while (next < count && ifTrue.length < batch) {
        ifTrue.push(put(benchPath(next), body, toTerms?.(next)));
        next++;
      }
      await client.transact({ ifTrue }, { timeoutMs: 60_000 });
    }
  };
  try {
    const length = Math.min(filesInFlight / batch, transactionsInFlightMax);
    await Promise.all(Array.from({ length }, write));
  } finally {
    await client.close();
  }
}
