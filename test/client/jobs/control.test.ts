// `client.job`: the processes of a schedule, manual runs and removal.
import { beforeEach, describe, expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { ProcessLeases } from '../../../src/client/jobs/index.ts';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { collectWarnings } from '../warnings.ts';
import { World } from '../world.ts';

let world: World;
let runs: string[];
let warnings: string[];
let seed = 0;
beforeEach(() => {
  [world, runs, warnings] = [new World(), [], collectWarnings()];
});

function start(name, { cron = '0 3 * * *', task = () => {}, path = '/job', client = null } = {}) {
  client ??= world.client({}, ++seed, { processName: name });
  const stop = new AbortController();
  const record = (run) => {
    runs.push(run.isManual ? 'manual' : `${(run.due - world.originMs) / 1000}`);
    return task(run);
  };
  void client.schedule(path, cron, record, { signal: stop.signal });
  return { client, stop: () => stop.abort() };
}

async function advance(seconds, stepMs = 500) {
  for (let ms = 0; ms < seconds * 1000; ms += stepMs) await world.clock.advance(stepMs);
  await world.settle();
}

/** Returns an object that gets the result or the error. */
function call(method, path = '/job') {
  const outcome = {};
  const client = world.client({}, ++seed);
  client
    .job(path)
    [method]()
    .then(
      (value) => Object.assign(outcome, { value }),
      (error) => Object.assign(outcome, { code: error.code, message: error.message }),
    )
    .finally(() => client.close());
  return outcome;
}

async function ask(method, path = '/job') {
  const outcome = call(method, path);
  await world.clock.runUntil(() => Object.keys(outcome).length > 0, 2000);
  return outcome;
}

const readStatus = async (path = '/job') => (await ask('status', path)).value;
const sleep = (ms) => new Promise((resolve) => world.clock.after(ms, resolve));

describe('the processes of a schedule', () => {
  it('are missed when the files that outlast them have expired', async () => {
    const renewed = new Set();
    world.nodes[0].fate = ({ kind, leases }) => {
      if (kind === 'keepAlive') for (const id of leases) renewed.add(id);
      return 'answer';
    };
    const [a, b] = [start('a'), start('b')];
    await advance(18, 1000);
    expect(await readStatus()).toMatchObject({ state: 'waiting', processes: ['a', 'b'] });
    const operator = world.client();
    const recent = await operator.walk('/job/.processes/*.recent.process').toArray();
    expect(recent).toHaveLength(2);
    for (const { lease } of recent) {
      expect(renewed).toContain(lease);
      expect(await operator.renew(lease)).toBeGreaterThanOrEqual(300_000);
    }
    void a.client.close();
    b.stop();
    await advance(1);
    world.originMs += 600_000;
    expect(await readStatus()).toMatchObject({ state: 'waiting', processes: [] });
    for await (const { path } of operator.walk('/job/.processes/*')) await operator.delete(path);
    expect(await readStatus()).toMatchObject({ state: 'no process', needsAttention: true });
    expect(warnings).toEqual([]);
  });

  it('share two leases, and leave one by one', async () => {
    const first = start('a');
    start('a', { path: '/other', client: first.client });
    await advance(1);
    const files = first.client.walk('/**.process').toArray();
    first.stop();
    await advance(1);
    expect(new Set((await files).map(({ lease }) => lease)).size).toBe(2);
    expect((await readStatus()).processes).toEqual([]);
    expect((await readStatus('/other')).processes).toEqual(['a']);
  });

  it('announce themselves again after a deletion', async () => {
    const { client } = start('a');
    await advance(1);
    for await (const { path } of client.walk('/job/.processes/*')) await client.delete(path);
    await advance(3);
    expect((await readStatus()).processes).toEqual(['a']);
  });
});

it('starts another pair of leases before one is full', () => {
  const leases = new ProcessLeases(null, world.clock);
  const groups = Array.from({ length: limits.leaseFilesMax + 1 }, () => leases.join().group);
  expect([new Set(groups.slice(0, 1000)).size, new Set(groups).size]).toEqual([1, 2]);
});

describe('trigger', () => {
  it('runs once, in one process, and does not move the schedule', async () => {
    for (const name of 'abc') start(name);
    await advance(1);
    const { nextMs } = await readStatus();
    const { value } = await ask('trigger');
    expect(value).toMatchObject({ error: null, dueMs: null });
    await advance(2);
    expect(await readStatus()).toMatchObject({ state: 'waiting', nextMs, lastSuccess: value });
    expect([runs, warnings]).toEqual([['manual'], []]);
  });

  it('waits for a scheduled run, and delays the next one', async () => {
    let running = 0;
    const task = async () => {
      if (++running > 1) throw new Error('overlap');
      await sleep(6000);
      running--;
    };
    for (const name of 'ab') start(name, { cron: '*/10 * * * * *', task });
    await advance(11);
    const outcome = call('trigger');
    await advance(7);
    expect(await readStatus()).toMatchObject({ state: 'running' });
    await advance(6);
    expect([runs, outcome.value.error, warnings]).toEqual([['10', 'manual', '20'], null, []]);
  });

  it('returns the error of the function, which is not repeated', async () => {
    start('a', { task: () => Promise.reject(new Error('password=hunter2')) });
    await advance(1);
    expect((await ask('trigger')).value.error).toBe('password=(hidden)');
    await advance(10);
    expect(await readStatus()).toMatchObject({ state: 'waiting', lastFailure: { dueMs: null } });
    expect(runs).toEqual(['manual']);
  });

  it('fails at once without a process', async () => {
    expect((await ask('trigger')).message).toContain('there is no such job');
    const { stop } = start('a');
    await advance(1);
    stop();
    await advance(1);
    expect(await ask('trigger')).toMatchObject({ message: expect.stringContaining('no process') });
  });

  it('fails when the last process stops before the run, and no later process runs it', async () => {
    const { stop } = start('a', {
      cron: '1 0 0 * * *',
      task: ({ signal }) => waitForAbort(signal),
    });
    await advance(2);
    const outcome = call('trigger');
    await advance(1);
    stop();
    await advance(1);
    expect(outcome.code).toBe('ERR_NO_ENTRY');
    start('b');
    await advance(5);
    expect(runs).not.toContain('manual');
  });

  it('reports an unknown outcome if the process is lost, and is not repeated', async () => {
    const { client } = start('a', { task: () => new Promise(() => {}) });
    await advance(1);
    const outcome = call('trigger');
    await advance(1);
    start('b');
    await advance(1);
    void client.close({ force: true });
    await advance(12);
    expect([outcome.code, runs]).toEqual(['ERR_OUTCOME_UNKNOWN', ['manual']]);
    expect((await readStatus()).running).toBeNull();
  });
});

describe('remove', () => {
  it('forgets a schedule only once it has no process', async () => {
    const { stop } = start('a');
    await advance(1);
    expect((await ask('remove')).message).toContain('the process "a" runs it');
    stop();
    await advance(1);
    expect([await ask('remove'), await ask('remove')]).toEqual([{ value: true }, { value: false }]);
    expect(await readStatus()).toBeNull();
  });

  it.each([
    ['.once', { worker: 'a', endedMs: 1, error: null }, 'running twice'],
    ['.layout', { count: 1, generation: 0 }, 'lose their checkpoints'],
  ])('refuses a job with %s', async (name, record, reason) => {
    await world.client().setJson(`/job/${name}`, record);
    expect((await ask('remove')).message).toContain(reason);
    expect((await ask('trigger')).message).toContain('only a schedule');
    expect(world.cluster.textAt(`/job/${name}`)).toBe(JSON.stringify(record));
  });
});

it('takes the path of a namespace, and rejects a glob', async () => {
  start('a', { path: '/app/job' });
  await advance(1);
  const app = world.client().namespace('/app');
  expect(await app.job('/job').status()).toMatchObject({ path: '/job', processes: ['a'] });
  expect(() => app.job('/*')).toThrow(expect.objectContaining({ code: 'ERR_BAD_PATH' }));
});
