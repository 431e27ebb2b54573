// @slow
// Runs transactions through failovers and compactions. A reader must see only states that the cluster had.
import { expect, test } from 'vitest';
import { z } from 'zod';
import { clientsAddress } from '../../sim/net/network.ts';
import { del, put } from '../../src/client/index.ts';
import { scale } from '../support/scale.ts';
import { SimulatedCluster } from './library/simulated-cluster.ts';

const format = (files: Iterable<[string, unknown]>) =>
  [...files]
    .filter(([path]) => path.startsWith('/in/'))
    .map(([path, value]) => `${path}=${value}`)
    .sort()
    .join(' ');

/** Writes to `/in`, which is read, and to `/out`. Returns every state of `/in`, in order. */
async function write(cluster: SimulatedCluster): Promise<string[]> {
  const { prng } = cluster;
  const { client } = cluster.createClient({ requestTimeoutMs: 100_000, sessionLengthMs: 200_000 });
  const model = new Map<string, number>();
  const states = [''];
  const commit = async (changes: [string, number | null][], lease?) => {
    const ifTrue = changes.map(([path, n]) =>
      n === null ? del(path) : put(path, `${n}`, { lease }),
    );
    await client.transact({ ifTrue });
    for (const [path, n] of changes) n === null ? model.delete(path) : model.set(path, n);
    states.push(format(model));
  };
  for (let n = 0; n < 100; n++) {
    const drawChange = () => [
      `/${prng.below(3) ? 'in' : 'out'}/k${prng.below(12)}`,
      prng.below(5) ? n : null,
    ];
    await commit(Array.from({ length: 1 + prng.below(prng.below(4) ? 4 : 100) }, drawChange));
    await cluster.sleep(prng.below(200));
    // The reader that uses only this node falls behind its history.
    if (n === 30) cluster.net.block(clientsAddress, 'a:1');
    if (n === 55) await cluster.sleep(5000).then(() => cluster.net.healAll());
    if (n % 50 !== 20) continue;
    // One entry with more events than a watch buffers, and than a node sends at once.
    const lease = await client.grant(200_000);
    const paths = Array.from({ length: 600 }, (_, i) => `/${i % 7 ? 'in' : 'out'}/leased${i}`);
    for (let i = 0; i < paths.length; i += 100)
      await commit(
        paths.slice(i, i + 100).map((path) => [path, n]),
        lease,
      );
    await lease.release();
    for (const path of paths) model.delete(path);
    states.push(format(model));
  }
  await commit([['/in/end', 1]]);
  return states;
}

async function injectFaults(cluster: SimulatedCluster, isDone: () => boolean): Promise<void> {
  const { machines, net, prng } = cluster;
  for (let round = 0; !isDone(); round++) {
    await cluster.sleep(prng.below(100));
    const node = prng.below(3);
    if (round % 16 !== 7) net.resetClients(machines[node].address);
    else {
      await cluster.kill(node);
      await cluster.sleep(prng.below(1500));
      await cluster.start(node);
    }
  }
}

let reloadCount = 0;
const firstSeed = Number(process.env['RANDOM_SEED'] ?? 1);

test.each(Array.from({ length: scale(20, 1) }, (_, i) => firstSeed + i))(
  'seed %i',
  async (seed) => {
    const history = { historyRevisions: 10, eventSeconds: 1, snapshotEveryBytes: 20_000 };
    const cluster = new SimulatedCluster(seed, history);
    const readFiles = async function* (client, delayMsMax: number) {
      let previous = 0;
      for await (const files of client.follow('/in/*')) {
        // An event has a kind, and a listed file has none.
        if (previous++ > 0 && files.changes.some(({ file }) => file && !file.kind)) reloadCount++;
        yield format([...files].map(([path, file]) => [path, file.text()]));
        if (delayMsMax > 0 && cluster.prng.below(20) === 0) {
          cluster.net.resetClients((await client.admin.status()).address);
          await cluster.sleep(cluster.prng.below(delayMsMax));
        }
      }
    };
    const readConfig = async function* (client) {
      const config = await client.config('/in', z.record(z.string(), z.number()));
      for await (const value of config.changes())
        yield format(Object.entries(value).map(([name, n]) => [`/in/${name}`, n]));
    };
    const collect = async (states) => {
      const seen = [];
      for await (const state of states) if (seen.push(state) && state.includes('/in/end')) break;
      return seen;
    };
    const [states, ...readers] = await cluster.run(async () => {
      await cluster.bootstrap();
      const connect = (options) => cluster.createClient(options).client;
      const pinned = connect({ addresses: ['a:1'], onlyThese: true });
      const streams = [
        readFiles(connect(), 0),
        readFiles(connect(), 500),
        readFiles(pinned, 0),
        readConfig(connect()),
      ];
      let isDone = false;
      const writing = write(cluster).finally(() => (isDone = true));
      const all = Promise.all([writing, ...streams.map(collect)]);
      await injectFaults(cluster, () => isDone);
      return all;
    });
    for (const seen of readers) {
      let position = 0;
      for (const state of seen) {
        position = states.indexOf(state, position);
        expect(position, `a state that the cluster did not have: ${state.slice(0, 300)}`).not.toBe(
          -1,
        );
      }
      expect(seen.length).toBeGreaterThan(20);
    }
  },
);

test('some reader had to reload after a compaction', () => {
  expect(reloadCount).toBeGreaterThan(0);
});
