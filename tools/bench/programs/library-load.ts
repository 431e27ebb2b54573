// node tools/bench/programs/library-load.ts doozer|etcd OPERATION LANES ADDRESS: repeats one operation with doozer's
// library, or with the npm package etcd3. Each line of input is a count, and is answered with a line of JSON.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';

type Operation = (i: number) => Promise<unknown>;
/** Each resolves with the operation, once that can start. */
type Setups = Record<string, () => Operation | Promise<Operation>>;

const [system, name = '', lanes, address = ''] = process.argv.slice(2);
const value = 'x'.repeat(256);
const fileCount = 10_000;
const daySeconds = 86_400;
const toPath = (i: number): string => `/bench/${i % fileCount}`;

async function repeat(count: number, concurrency: number, operation: Operation): Promise<number[]> {
  const latencies: number[] = [];
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) {
      const startMs = performance.now();
      await operation(next++);
      latencies.push(performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, run));
  return latencies;
}

async function afterFill(write: Operation, read: Operation): Promise<Operation> {
  await repeat(fileCount, 64, write);
  return read;
}

function check(actual: unknown, expected: unknown): void {
  if (actual !== expected) throw new Error(`expected ${String(expected)}, not ${String(actual)}`);
}

/** Each operation ends when the waiting candidate is elected and the former leader has begun to campaign again. */
async function alternate(
  campaign: (side: number) => Promise<() => Promise<void>>,
): Promise<Operation> {
  let resign = await campaign(0);
  let [waiting, side] = [campaign(1), 0];
  return async () => {
    await resign();
    resign = await waiting;
    waiting = campaign(side++ % 2);
  };
}

async function openDoozer(): Promise<Setups> {
  // The bundle is what users run.
  const bundle = pathToFileURL(`${process.env['BENCH_CHECKOUT']}/dist/lib/doozer.js`).href;
  const { connect }: typeof import('../../../src/client/connect/index.ts') = await import(bundle);
  const open = () => connect({ addresses: [address], onlyThese: true });
  const [client, other] = await Promise.all([open(), open()]);
  const set: Operation = (i) => client.set(toPath(i), value);
  return {
    set: () => set,
    get: () => afterFill(set, async (i) => check((await client.get(toPath(i)))?.text(), value)),
    ttl: () => (i) => client.set(toPath(i), value, { ttl: '1d' }),
    lock: () => async () => (await client.lock('/lock')).release(),
    watch: () => {
      const events = client.watch('/watched');
      return async () => {
        const [event] = await Promise.all([events.next(), client.set('/watched', value)]);
        check(event.value?.text(), value);
      };
    },
    handover: () =>
      alternate(
        async (side) => (await (side === 0 ? client : other).campaign('/election', 'v')).resign,
      ),
    walk: () =>
      afterFill(set, async () => {
        const files = await client.walk('/bench/*').toArray();
        check(files.map((file) => file.text()).length, fileCount);
      }),
  };
}

async function openEtcd3(): Promise<Setups> {
  const { Etcd3 } = await import('etcd3');
  const [client, other] = [new Etcd3({ hosts: address }), new Etcd3({ hosts: address })];
  const set: Operation = (i) => client.put(toPath(i)).value(value).exec();
  return {
    set: () => set,
    get: () => afterFill(set, async (i) => check(await client.get(toPath(i)).string(), value)),
    ttl: () => (i) =>
      client.lease(daySeconds, { autoKeepAlive: false }).put(toPath(i)).value(value).exec(),
    lock: () => async () => (await client.lock('/lock').acquire()).release(),
    watch: async () => {
      const watcher = await client.watch().key('/watched').create();
      return async () => {
        const [[event]] = await Promise.all([
          once(watcher, 'put'),
          client.put('/watched').value(value).exec(),
        ]);
        check(event.value.toString(), value);
      };
    },
    handover: () =>
      alternate(async (side) => {
        const campaign = (side === 0 ? client : other).election('bench').campaign('v');
        await once(campaign, 'elected');
        return () => campaign.resign();
      }),
    walk: () =>
      afterFill(set, async () =>
        check(Object.keys(await client.getAll().prefix('/bench/').strings()).length, fileCount),
      ),
  };
}

const setUp = (await (system === 'etcd' ? openEtcd3() : openDoozer()))[name];
if (setUp === undefined) throw new Error(`There is no operation "${name}"`);
const operation = await setUp();
for await (const line of createInterface({ input: process.stdin })) {
  const [cpu, startMs] = [process.cpuUsage(), performance.now()];
  const latencies = await repeat(Number(line), Number(lanes), operation);
  const seconds = (performance.now() - startMs) / 1000;
  const { system: systemUs, user } = process.cpuUsage(cpu);
  latencies.sort((a, b) => a - b);
  const [p50Ms, p99Ms] = [0.5, 0.99].map((part) => latencies[Math.floor(part * latencies.length)]);
  const cpuSeconds = (user + systemUs) / 1e6;
  console.log(JSON.stringify({ count: latencies.length, cpuSeconds, seconds, p50Ms, p99Ms }));
}
process.exit();
