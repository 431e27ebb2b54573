import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../src/client/connect/index.ts';
import { startCluster } from '../../../src/server/embed/index.ts';

const hourMs = 3_600_000;
afterEach(() => void vi.useRealTimers());

/** Starts a cluster whose time is 12:00 UTC, so that no test depends on the hour. */
async function startAtNoon(count = 1) {
  const cluster = await startCluster(count);
  await cluster.advance(`${36 * hourMs - (cluster.now().getTime() % (24 * hourMs))}ms`);
  return cluster;
}

test('runs each due time of all schedules in order, once, with the files of that time', async () => {
  await using cluster = await startAtNoon(3);
  await using own = await connect(cluster.nodes[1].address.replace('127.0.0.1', 'localhost'));
  const client = await cluster.connect();
  await client.set('/token', '', { ttl: '16h' });
  const runs = [];
  const record =
    (name) =>
    async ({ due }) => {
      const lateMs = cluster.now() - due;
      const hasToken = (await client.walk('/token').toArray()).length > 0;
      runs.push([name, due.getUTCHours(), hasToken, lateMs >= 0 && lateMs < hourMs]);
    };
  for (const each of [client, own]) void each.schedule('/jobs/a', '0 3 * * *', record('a'));
  void own.namespace('/jobs').schedule('/b', '0 2,5 * * *', record('b'));

  await cluster.advance('2d');
  expect(runs).toEqual([
    ['b', 2, true, true],
    ['a', 3, true, true],
    ['b', 5, false, true],
    ['b', 2, false, true],
    ['a', 3, false, true],
    ['b', 5, false, true],
  ]);
  expect(await client.job('/jobs/a').status()).toMatchObject({ state: 'waiting' });
});

test('expires files in the order of their deadlines, and ends no lock or lease', async () => {
  await using cluster = await startCluster(1);
  const client = await cluster.connect();
  const lock = await client.lock('/lock/a');
  await client.set('/leased', '', { lease: await client.grant(60_000) });
  const ttls = { a: '3h', b: '1h', c: '2h', d: '4h' };
  for (const [name, ttl] of Object.entries(ttls)) await client.set(`/keys/${name}`, '', { ttl });
  const from = (await client.revision()) + 1;

  await Promise.all([cluster.advance('1h'), cluster.advance('2h')]);
  expect(await client.list('/keys').toArray()).toEqual(['d']);
  const deleted = [];
  for await (const { path } of client.watch('/keys/*', { from }))
    if (deleted.push(path) === 3) break;
  expect(deleted).toEqual(['/keys/b', '/keys/c', '/keys/a']);
  expect((await client.get('/keys/d')).leftMs).toBeLessThanOrEqual(hourMs);
  expect(await client.get('/leased')).not.toBeNull();
  await client.set('/fenced', '', { guard: lock.guard });
});

test('a time that it stops just short of comes by itself', async () => {
  await using cluster = await startAtNoon();
  const { promise: hasRun, resolve } = Promise.withResolvers();
  void (await cluster.connect()).schedule('/job', '0 13 * * *', resolve);
  await cluster.advance('1s');
  await cluster.advance(`${hourMs - (cluster.now() % hourMs) - 300}ms`);
  expect((await hasRun).due.getUTCHours()).toBe(13);
});

describe('a run that fails', () => {
  const options = { onRetry: () => {} };

  test('does not hold up the later times, also in two processes', async () => {
    await using cluster = await startAtNoon();
    const warn = vi.spyOn(process, 'emitWarning');
    onTestFinished(() => warn.mockRestore());
    const days = new Set();
    const fail = ({ due }) => {
      days.add(due.getUTCDate());
      throw new Error('broken');
    };
    for (const _ of [1, 2])
      void (await cluster.connect()).schedule('/job', '0 3 * * *', fail, options);
    await cluster.advance('3d');
    expect([days.size, warn.mock.calls]).toEqual([3, []]);
  });

  test('is repeated by the next advance', async () => {
    await using cluster = await startAtNoon();
    let count = 0;
    const fail = () => Promise.reject(new Error(`failure ${++count}`));
    void (await cluster.connect()).schedule('/job', '0 3 * * *', fail, options);
    await cluster.advance('16h');
    // The delay reaches a minute, which no test waits for.
    for (let i = 0; i < 8; i++) {
      const before = count;
      await cluster.advance('2m');
      expect(count).toBeGreaterThan(before);
    }
  });
});

test('a schedule that was stopped is reported as without a process', async () => {
  await using cluster = await startAtNoon();
  const client = await cluster.connect();
  const stop = new AbortController();
  const running = client.schedule('/job', '0 3 * * *', () => {}, { signal: stop.signal });
  const job = client.job('/job');
  await expect.poll(async () => (await job.status())?.processes.length).toBe(1);
  stop.abort();
  await running;
  await expect.poll(async () => (await job.status()).processes).toEqual([]);
  await cluster.advance('6m');
  expect(await job.status()).toMatchObject({ state: 'no process' });
});

test('waits for no client that is cut off, and survives the loss of a node', async () => {
  await using cluster = await startAtNoon(3);
  const [first, second] = [await cluster.connect(), await cluster.connect()];
  const runs = [];
  void first.schedule('/job', '0 3 * * *', () => runs.push('first'));
  void second.schedule('/job', '0 3 * * *', () => runs.push('second'));
  await second.set('/token', '', { ttl: '30h' });
  await cluster.advance('1h');
  cluster.cutOff(first);
  await cluster.nodes[0].stop();
  await cluster.advance('1d');
  await cluster.nodes[0].start();
  expect([runs, await second.get('/token')]).toEqual([['second'], expect.anything()]);
  await cluster.advance('5h');
  expect(await second.get('/token')).toBeNull();
});

test('a fake Date stops neither a schedule nor the advance', async () => {
  vi.useFakeTimers({ now: 0 });
  await using cluster = await startCluster(1);
  const { promise: hasRun, resolve } = Promise.withResolvers();
  void (await cluster.connect()).schedule('/job', '* * * * * *', resolve);
  expect((await hasRun).due.getUTCFullYear()).toBeGreaterThan(2000);
  await cluster.advance('2s');
  vi.useRealTimers();
});

test('moves no other cluster, and no later one', async () => {
  await using other = await startCluster(1);
  const cluster = await startCluster(1);
  await (await other.connect()).set('/token', '', { ttl: '1h' });
  await cluster.advance('2d');
  await cluster.stop();
  await expect(cluster.advance('1s')).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  await using later = await startCluster(1);
  const client = await later.connect();
  await client.set('/a', '');
  expect((await client.get('/a')).by.time - Date.now()).toBeLessThan(hourMs);
  expect(await (await other.connect()).get('/token')).not.toBeNull();
});

test('refuses what it cannot do', async () => {
  await using cluster = await startAtNoon();
  for (const duration of [3600, '25', '-1h', 'soon', undefined])
    await expect(cluster.advance(duration)).rejects.toThrow('a duration with a unit');
  await expect(cluster.advance('4000d')).rejects.toThrow(RangeError);

  const client = await cluster.connect();
  const hang = Promise.withResolvers();
  void client.schedule('/jobs/hung', '0 3 * * *', () => hang.promise);
  await cluster.advance('1h');
  await expect(cluster.advance('1d', { timeoutMs: 50 })).rejects.toThrow(
    'the job "/jobs/hung" has been busy for 50 ms',
  );
  hang.resolve();

  await client.set('/jobs/hung/.processes/1-1.process', 'other 0', {
    lease: await client.grant(60_000),
  });
  await expect(cluster.advance('1d')).rejects.toThrow('runs in the process "other 0"');
});
