import { beforeEach, describe, expect, it } from 'vitest';
import { waitForAbort } from '../../../../src/io/async/index.ts';
import { collectWarnings } from '../../warnings.ts';
import { outcomeOf, World } from '../../world.ts';

const dayMs = 86_400_000;
let world: World;
/** Each attempt, as its label and its due time in seconds after the start. */
let runs: string[];
let warnings: string[];
let nodeAheadMs: number;
let seed = 0;
beforeEach(() => {
  [world, runs, warnings, nodeAheadMs] = [new World(), [], collectWarnings(), 0];
  Object.defineProperty(world.cluster, 'authorship', {
    get: () => ({
      by: { name: '', address: 'here' },
      wallSeconds: Math.floor(world.calendar(nodeAheadMs).nowMs() / 1000),
    }),
  });
});

function start(label, { cron = '*/10 * * * * *', task = () => {}, aheadMs = 0, ...options } = {}) {
  const client = world.client({}, ++seed, { calendar: world.calendar(aheadMs) });
  const stop = new AbortController();
  const record = (run) => {
    runs.push(`${label}${(run.due - world.originMs) / 1000}`);
    return task(run, client);
  };
  const result = outcomeOf(
    client.schedule('/job', cron, record, { ...options, signal: stop.signal }),
  );
  return { client, result, stop: () => stop.abort() };
}

async function advanceTo(seconds, stepMs = 500) {
  while (world.clock.now() < seconds * 1000) await world.clock.advance(stepMs);
  await world.settle();
}

const sleep = (ms) => new Promise((resolve) => world.clock.after(ms, resolve));
const dues = () => runs.map((run) => Number(run.slice(1)));
const readRecord = () => JSON.parse(world.cluster.textAt('/job/.schedule'));

it('starts with the next time, and runs each in one process', async () => {
  await advanceTo(3);
  for (const label of 'abc') start(label);
  await advanceTo(9);
  expect([runs, readRecord().nextMs - world.originMs]).toEqual([[], 10_000]);
  await advanceTo(32);
  expect([dues(), warnings]).toEqual([[10, 20, 30], []]);
  expect(readRecord()).toMatchObject({ nextMs: world.originMs + 40_000, last: { error: null } });
});

it('sends no write between two times', async () => {
  start('a', { cron: '0 3 * * *' });
  await advanceTo(1);
  const { revision } = world.cluster;
  await advanceTo(200, 2000);
  expect(world.cluster.revision).toBe(revision);
});

it('lets no runs overlap, and continues with the latest time', async () => {
  let running = 0;
  const task = async () => {
    if (++running > 1) throw new Error('overlap');
    await sleep(runs.length === 1 ? 25_000 : 0);
    running--;
  };
  for (const label of 'ab') start(label, { task });
  await advanceTo(42);
  expect([dues(), warnings]).toEqual([[10, 30, 40], []]);
});

it('repeats a failed run in another process, with one backoff for all', async () => {
  const times = [];
  const task = () => {
    if (times.push(Math.floor(world.clock.now() / 1000)) <= 3) throw new Error('token=hunter2');
  };
  for (const label of 'abc') start(label, { task, cron: '10 * * * * *' });
  await advanceTo(14, 100);
  expect(readRecord()).toMatchObject({ attempts: 3, last: { error: 'token=(hidden)' } });
  await advanceTo(30, 100);
  expect([dues(), times]).toEqual([
    [10, 10, 10, 10],
    [10, 11, 13, 17],
  ]);
  expect([new Set(runs).size, warnings.length]).toEqual([3, 3]);
});

describe('a run that always throws', () => {
  const task = ({ due }) => {
    if (due - world.originMs === 10_000) throw new Error('no such tenant');
  };

  it.each(['latest', 'none'])('is given up once a later time is due, with %s', async (catchUp) => {
    for (const label of 'ab') start(label, { task, catchUp });
    await advanceTo(21);
    expect(dues()).toEqual([10, 10, 10, 10, 20]);
    expect(readRecord()).toMatchObject({
      last: { error: null },
      givenUp: { dueMs: world.originMs + 10_000, error: 'no such tenant' },
    });
    expect(warnings).toEqual([
      ...Array(4).fill('The job "/job": no such tenant'),
      expect.stringContaining('2030-01-01T00:00:10Z is given up after 4 attempts'),
    ]);
  });

  it('holds up the later times with all', async () => {
    start('a', { task, catchUp: 'all' });
    await advanceTo(45);
    expect([new Set(dues()), readRecord().givenUp]).toEqual([new Set([10]), undefined]);
  });

  it('is not given up for a time of a new expression that came before its process', async () => {
    const old = start('o', { task, cron: '10 * * * * *' });
    await advanceTo(10.5);
    old.stop();
    await advanceTo(30);
    start('n', { cron: '20 * * * * *' });
    await advanceTo(35);
    expect(runs).toEqual(['o10', 'n10']);
  });

  it("is reported if its error is a lock's timeout", async () => {
    await world.client({}, ++seed).lock('/busy');
    start('a', { task: (_, client) => client.lock('/busy', { timeoutMs: 1000 }) });
    await advanceTo(12);
    expect(warnings).toEqual([expect.stringMatching(/\/busy.*ERR_TIMEOUT/)]);
  });
});

describe('an interrupted time', () => {
  const untilStopped = ({ signal }) => waitForAbort(signal);

  it.each([
    ['none', 15, [10, 10]],
    ['none', 95, [10, 90]],
    ['latest', 95, [10, 10, 90]],
  ])('with %s, when a process returns after %i s', async (catchUp, seconds, expected) => {
    const a = start('a', { task: untilStopped, catchUp });
    await advanceTo(11);
    a.stop();
    await advanceTo(seconds);
    start('b', { catchUp });
    await advanceTo(seconds + 3);
    expect(dues()).toEqual(expected);
  });

  it('is resumed although an earlier attempt has thrown', async () => {
    const task = ({ guard, signal }) => {
      if (runs.length === 1) throw new Error('blip');
      if (runs.length > 2) return;
      return sleep(12_000).then(() => world.cluster.delete(guard.path) && waitForAbort(signal));
    };
    start('a', { task });
    await advanceTo(28);
    expect(dues()).toEqual([10, 10, 10, 20]);
  });

  it('holds up the later times for three attempts, if it kills every process', async () => {
    const task = ({ due, guard, signal }) => {
      if (due - world.originMs !== 10_000) return;
      return sleep(8000).then(() => world.cluster.delete(guard.path) && waitForAbort(signal));
    };
    start('a', { task });
    await advanceTo(41);
    expect([dues(), readRecord().givenUp.error]).toEqual([
      [10, 10, 10, 30, 40],
      'It was interrupted',
    ]);
  });
});

describe('a run that hangs', () => {
  const task = () => (runs.length === 1 ? new Promise(() => {}) : undefined);

  it.each([
    ['*/10 * * * * *', 70],
    ['10 */2 * * * *', 130],
  ])('of %s is reported once, after %i s', async (cron, seconds) => {
    start('a', { task, cron });
    await advanceTo(seconds - 1, 1000);
    expect(warnings).toEqual([]);
    await advanceTo(seconds + 100, 1000);
    expect(warnings).toEqual([expect.stringMatching(/has lasted \d+ s.*"runTimeoutMs"/)]);
  });

  it('fails after runTimeoutMs, and is repeated', async () => {
    start('a', { task, runTimeoutMs: 2000 });
    await advanceTo(12.5);
    expect(readRecord().last.error).toContain('has run for 2000 ms');
    await advanceTo(21);
    expect([dues(), warnings]).toEqual([[10, 10, 20], [expect.stringContaining('runTimeoutMs')]]);
    await advanceTo(43);
    expect(warnings.slice(1)).toEqual([expect.stringContaining('runs beside its successors')]);
  });
});

it('keeps a longer lease only for as long as its runs stall', async () => {
  const lengths = [];
  const task = async ({ guard }, client) => {
    const { lease } = await client.get(guard.path);
    lengths.push((await client.lease(lease)).lengthMs);
    if (runs.length <= 2) world.clock.jump(3000);
  };
  start('a', { task, cron: '10 * * * * *', lengthMs: 2000 });
  await advanceTo(191, 1000);
  expect([dues(), lengths, warnings]).toEqual([
    [10, 70, 130, 190],
    [2000, 9000, 9000, 2000],
    [expect.stringContaining('stalled')],
  ]);
});

it.each([
  ['latest', [600]],
  ['all', [200, 400, 600]],
  ['none', []],
])('catches up on %s after a downtime', async (catchUp, expected) => {
  const next = (ms) => world.originMs + (Math.floor((ms - world.originMs) / 200_000) + 1) * 200_000;
  const startOne = () => {
    const client = world.client({}, ++seed, {
      calendar: { ...world.calendar(), parse: () => next },
    });
    void client.schedule(
      '/job',
      'every 200 s',
      ({ due }) => runs.push(`a${(due - world.originMs) / 1000}`),
      { catchUp },
    );
    return client;
  };
  const first = startOne();
  await advanceTo(1);
  void first.close();
  await advanceTo(700, 50_000);
  startOne();
  await advanceTo(702);
  expect(dues()).toEqual(expected);
});

it.each([
  ['a process', 3 * dayMs, 0],
  ['the node', 0, 3 * dayMs],
])('uses up no future run if the clock of %s is days ahead', async (_, aheadMs, nodeMs) => {
  nodeAheadMs = nodeMs;
  start('a', { aheadMs });
  await advanceTo(2);
  start('b');
  await advanceTo(22);
  expect([dues(), warnings]).toEqual([[10, 20], [expect.stringContaining('slower of two clocks')]]);
});

it('makes up for no earlier time if its creator is days behind', async () => {
  start('a', { aheadMs: -3 * dayMs, catchUp: 'all' });
  await advanceTo(2);
  start('b', { catchUp: 'all' });
  await advanceTo(22);
  expect(dues().filter((due) => due > -3 * 86_400 + 10)).toEqual([10, 20]);
});

it('runs nothing twice while the expression changes', async () => {
  const old = start('o');
  await advanceTo(17);
  start('n', { cron: '*/5 * * * * *' });
  await advanceTo(32);
  old.stop();
  await advanceTo(41);
  expect(dues()).toEqual([10, 20, 25, 30, 35, 40]);
});

it('makes up for the time that the former expression missed, and for none of the new', async () => {
  const old = start('o', { cron: '10 * * * * *' });
  await advanceTo(1);
  old.stop();
  await advanceTo(30);
  start('n', { cron: '20 * * * * *' });
  await advanceTo(81);
  expect(runs).toEqual(['n10', 'n80']);
});

it.each([
  ['0 3 * * ? *', 'UTC'],
  ['*/10 * * * * *', 'BST'],
])('takes over a record of %j in %s, which it would reject', async (expression, timeZone) => {
  const { originMs } = world;
  const times = { sinceMs: originMs - dayMs, throughMs: originMs - dayMs, nextMs: null };
  const open = { openMs: originMs - 7000, attempts: 0, last: null };
  world.cluster.set('/job/.schedule', JSON.stringify({ expression, timeZone, ...times, ...open }));
  start('a');
  await advanceTo(11);
  expect([runs, warnings]).toEqual([['a-7', 'a10'], []]);
  expect(readRecord()).toMatchObject({ expression: '*/10 * * * * *', timeZone: 'UTC' });
});

it('starts again with the next time if its record is damaged', async () => {
  world.cluster.set('/job/.schedule', '{"throughMs":"yesterday"}');
  start('a');
  await advanceTo(11);
  expect([runs, warnings]).toEqual([['a10'], [expect.stringContaining('was damaged')]]);
});

it('repeats no time after its record is deleted', async () => {
  start('a', { catchUp: 'all' });
  await advanceTo(22);
  world.cluster.delete('/job/.schedule');
  await advanceTo(42);
  expect(dues()).toEqual([10, 20, 30, 40]);
});

it('names the whole path in a namespace', async () => {
  world.cluster.set('/shop/job/.schedule', '{');
  void world
    .client()
    .namespace('/shop')
    .schedule('/job', '@daily', () => {});
  await advanceTo(1);
  expect(warnings).toEqual([expect.stringContaining('"/shop/job": "/shop/job/.schedule" was')]);
});

it('rejects if an asynchronous onRetry does', async () => {
  const error = new Error('enough');
  const fail = () => Promise.reject(error);
  const { result } = start('a', { task: fail, onRetry: fail });
  await advanceTo(11);
  expect(result.of()).toBe(error);
});

it('rejects without permission', async () => {
  world.nodes[0].refuse = ({ kind }) => (kind === 'enqueue' ? 'ERR_ACCESS_DENIED' : null);
  const { result } = start('a');
  await advanceTo(1);
  expect(result.of()).toMatchObject({ code: 'ERR_ACCESS_DENIED', effect: 'none' });
});

it.each([
  [['0 3 * *', () => {}], 'Invalid cron expression'],
  [['0 3 * * *', () => {}, { timeZone: 'Berlin' }], 'Unknown time zone'],
  [['0 3 * * *', () => {}, { timezone: 'UTC' }], 'did you mean "timeZone"'],
  [['0 3 * * *', () => {}, { catchUp: true }], '"latest", "all" or "none", not true'],
  [['0 3 * * *'], 'task'],
  [['0 3 * * *', () => {}, { onRetry: true }], 'onRetry'],
  [[() => {}], 'cron expression'],
])('rejects %j before any request', async (args, message) => {
  const error = await world
    .client()
    .schedule('/job', ...args)
    .catch((thrown) => thrown);
  expect([error.name, error.message, world.dialled]).toEqual([
    'TypeError',
    expect.stringContaining(message),
    [],
  ]);
});

describe('several processes', () => {
  const countWrites = () =>
    ['create', 'enqueue', 'grant', 'revoke', 'set', 'transact', 'delete'].reduce(
      (sum, kind) => sum + world.of(kind).length,
      0,
    );
  const listEntries = () => world.cluster.paths('/job').filter((path) => /\d{16}$/.test(path));

  it.each([0, 8000])('write three times for a run of %i ms, and take turns', async (ms) => {
    for (const label of 'abc') start(label, { task: () => sleep(ms) });
    while (new Set(runs.map(([label]) => label)).size < 3)
      await advanceTo(world.clock.now() / 1000 + 10, 1000);
    await advanceTo(Math.floor(world.clock.now() / 10_000) * 10 + 9);
    const [writeCount, runCount] = [countWrites(), runs.length];
    await advanceTo(world.clock.now() / 1000 + 30, 1000);
    expect([runs.length - runCount, countWrites() - writeCount, warnings]).toEqual([3, 9, []]);
  });

  it('list the lock once for a run, however many they are', async () => {
    for (const label of 'abcde') start(label);
    await advanceTo(9);
    const walkCount = world.of('walk').length;
    await advanceTo(39);
    expect([dues(), world.of('walk').length - walkCount]).toEqual([[10, 20, 30], 3]);
  });

  it('run each time within 6 s if the first one does not', async () => {
    start('a', { cron: '*/20 * * * * *' });
    start('b', { cron: '*/20 * * * * *', aheadMs: -dayMs });
    for (let due = 20; due <= 100; due += 20) {
      await advanceTo(due + 6);
      expect(runs.at(-1)).toBe(`a${due}`);
    }
  });

  it('repeat no time if the record is deleted while one stands by', async () => {
    for (const label of 'ab') start(label);
    await advanceTo(11);
    world.cluster.delete('/job/.schedule');
    await advanceTo(28);
    expect(dues()).toEqual([10, 20]);
  });

  it('take over a long run as soon as its lock is gone', async () => {
    const task = () => (runs.length === 1 ? new Promise(() => {}) : undefined);
    for (const label of 'ab') start(label, { cron: '10 * * * * *', task });
    await advanceTo(20);
    const [entry, ...waiters] = listEntries();
    world.cluster.delete(entry);
    await advanceTo(22);
    expect([dues(), waiters]).toEqual([[10, 10], []]);
  });

  it('give way to one that takes the lock at the same moment', async () => {
    start('a');
    await advanceTo(9);
    let rival = null;
    const lease = await world.client({}, ++seed).grant(60_000);
    world.nodes[0].fate = ({ kind }) => {
      const entry = `/job/${String(world.cluster.revision).padStart(16, '0')}`;
      if (kind === 'create' && rival === null) {
        rival = entry;
        world.cluster.do({
          kind: 'set',
          path: entry,
          body: new Uint8Array(),
          guard: -1,
          lease: lease.id,
        });
      }
      return 'answer';
    };
    await advanceTo(12);
    expect([runs, listEntries()]).toEqual([[], [rival]]);
    await lease.release();
    await advanceTo(13);
    expect(dues()).toEqual([10]);
  });

  it('leave no lock behind that they may not delete', async () => {
    const task = () => {
      world.nodes[0].refuse = ({ kind }) => (kind === 'transact' ? 'ERR_ACCESS_DENIED' : null);
    };
    const { client, result } = start('a', { task });
    void client.schedule('/other', '@yearly', () => {});
    await advanceTo(12);
    expect([result.of().code, listEntries()]).toEqual(['ERR_ACCESS_DENIED', []]);
  });

  it('run a time on a new lease if the shared one was revoked', async () => {
    start('a');
    await advanceTo(19.5);
    world.cluster.revokeAllLeases();
    await advanceTo(32);
    expect([dues(), warnings]).toEqual([[10, 20, 30], []]);
  });
});

describe('a process that finds its schedules recorded', () => {
  const startAll = () => {
    const client = world.client({}, ++seed, { calendar: world.calendar(0) });
    const task = (i) => () => runs.push(i);
    return [0, 1, 2, 3].map((i) =>
      outcomeOf(client.schedule(`/jobs/${i}`, '10 * * * * *', task(i))),
    );
  };

  it('takes only the lock of its first one, and runs the others all the same', async () => {
    const first = world.client({}, ++seed);
    for (const i of [0, 1, 2, 3]) void first.schedule(`/jobs/${i}`, '10 * * * * *', () => {});
    await advanceTo(1);
    void first.close();
    await advanceTo(2);
    const lockCount = world.of('enqueue').length;
    startAll();
    await advanceTo(9);
    expect(world.of('enqueue').length - lockCount).toBe(1);
    await advanceTo(12);
    expect([runs.toSorted(), warnings]).toEqual([[0, 1, 2, 3], []]);
  });

  it('rejects at its start for one that it may not write', async () => {
    startAll();
    await advanceTo(1);
    const isWrite = ({ kind }) => kind === 'enqueue' || kind === 'transact';
    world.nodes[0].refuse = (request) =>
      isWrite(request) && JSON.stringify(request).includes('/jobs/2') ? 'ERR_ACCESS_DENIED' : null;
    const results = startAll();
    await advanceTo(2);
    expect(results[2].of()).toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  });
});

it('runs on the reserve of locks while no other lease is granted', async () => {
  start('a');
  await advanceTo(1);
  world.nodes[0].refuse = ({ kind }) => (kind === 'grant' ? 'ERR_QUOTA_EXCEEDED' : null);
  await advanceTo(21);
  expect([dues(), warnings]).toEqual([[10, 20], []]);
});

it('records a run once if the response to its release is lost', async () => {
  start('a', { task: () => world.fates('transact', 'cutAfter') });
  await advanceTo(25);
  expect([dues(), warnings]).toEqual([[10, 20], []]);
});

it('starts a backlog of schedules in turn, and waits for no function', async () => {
  const client = world.client();
  let runningCount = 0;
  const task = () => new Promise(() => runningCount++);
  for (let i = 0; i < 100; i++) void client.schedule(`/jobs/${i}`, '10 * * * * *', task);
  await advanceTo(9);
  const walkCount = world.of('walk').length;
  world.nodes[0].fate = ({ kind }) => (kind === 'walk' ? 'mute' : 'answer');
  await advanceTo(10.1, 100);
  expect(world.of('walk').length - walkCount).toBe(64);
  world.nodes[0].fate = () => 'answer';
  await advanceTo(30);
  expect(runningCount).toBe(100);
});
