// A producer or worker of a job queue: `node tools/bench/programs/queue-client.mjs SYSTEM ADDRESS...`.
// It answers each IPC message `[command, ...arguments]` with `[result]`.
import { setTimeout as sleep } from 'node:timers/promises';
import { loadModule } from '../load-module.mjs';

const [system, ...addresses] = process.argv.slice(2);
const [host, port] = addresses[0].split(':');
const concurrency = 32;
const addsInFlight = 64;

/** All processes of a machine share this clock. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;
/** About 256 bytes of JSON. */
const createData = () => ({ addedMs: nowMs(), padding: 'x'.repeat(215) });

/** Each resolves with a function that opens a queue as { add, work, settle? }. `work` returns how to stop. */
const drivers = {
  async doozer() {
    const client = await (await loadModule('client/connect')).connect({ addresses });
    return (name) => {
      const queue = client.queue(`/queues/${name}`);
      const work = (task) => {
        const stop = new AbortController();
        const done = queue.work(task, { concurrency, signal: stop.signal });
        return () => Promise.all([stop.abort(), done]);
      };
      return { add: (data) => queue.add(data), work };
    };
  },
  async redis() {
    const { Queue, Worker } = await import('bullmq');
    const connection = { host, port: Number(port) };
    let queue;
    return async (name) => {
      await queue?.close();
      queue = new Queue(name, { connection });
      await queue.waitUntilReady();
      const work = (task) => {
        const worker = new Worker(name, task, { connection, concurrency });
        return () => worker.close();
      };
      return { add: (data) => queue.add('job', data, { removeOnComplete: true }), work };
    };
  },
  async postgres() {
    const { PgBoss } = await import('pg-boss');
    const login = { host, port: Number(port), user: 'bench', database: 'postgres' };
    const boss = new PgBoss({ ...login, max: 16, useListenNotify: true });
    boss.on('error', console.error);
    await boss.start();
    return async (name, isIdle) => {
      // NOTIFY makes commits wait for each other, so only the queue that measures latency has it.
      await boss.createQueue(name, { notify: isIdle, partition: true });
      const work = async (task) => {
        const fetching = { burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
        await boss.work(name, { batchSize: concurrency, ...fetching }, async (jobs) => {
          await Promise.all(jobs.map(task));
        });
        return () => boss.offWork(name, { wait: true });
      };
      const settle = () => boss.getDb().executeSql('ANALYZE');
      return { add: (data) => boss.send(name, data), settle, work };
    };
  },
};

const openQueue = await drivers[system.replace('-defaults', '')]();
let queue;
let stopWork;
/** The start of each job, as [time, delay since its add]. */
let starts = [];

const commands = {
  async open(name, isIdle = false) {
    queue = await openQueue(name, isIdle);
  },
  async fill(count) {
    let leftCount = count;
    const add = async () => {
      while (leftCount-- > 0) await queue.add(createData());
    };
    await Promise.all(Array.from({ length: addsInFlight }, add));
  },
  async settle() {
    await queue.settle?.();
  },
  async trickle(count, pauseMs) {
    for (let i = 0; i < count; i++) await queue.add(createData()).then(() => sleep(pauseMs));
  },
  /** Does not wait for one add before the next is due. */
  async pace(count, everyMs) {
    const [adds, beganMs] = [[], nowMs()];
    while (adds.length < count) {
      await sleep(everyMs);
      const dueCount = Math.min(count, (nowMs() - beganMs) / everyMs);
      while (adds.length + 1 <= dueCount) adds.push(queue.add(createData()));
    }
    await Promise.all(adds);
  },
  async work() {
    starts = [];
    stopWork = await queue.work(async ({ data }) => {
      starts.push([nowMs(), nowMs() - data.addedMs]);
    });
  },
  count: () => starts.length,
  async stop() {
    await stopWork();
  },
  starts: () => starts,
};

process.on('message', async ([name, ...args]) => {
  process.send([(await commands[name](...args)) ?? null]);
});
process.on('disconnect', () => process.exit());
process.send([]);
