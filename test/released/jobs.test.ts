// @slow
// Workers of this build and of the latest release share a job.
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually, until } from '../support/until.ts';
import { connectReleased, patienceMs, Sandbox } from './support.ts';

const sandbox = new Sandbox();
const clients = {};

beforeAll(async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  sandbox.start('released', `doozerd -l ${address} -w false --data-dir data`);
  clients.current = await sandbox.client(address);
  clients.released = await connectReleased(sandbox.install('released'), [address]);
});
afterAll(async () => {
  await clients.released?.close();
  await sandbox.remove();
});

/** Calls `run` with the options of a worker, and returns a function that stops it. */
function startWorker(run) {
  const stop = new AbortController();
  const done = run({ lengthMs: patienceMs, signal: stop.signal });
  return () => {
    stop.abort();
    return done;
  };
}

/** Waits until the lock at `path` has a holder and one waiter. */
const expectWaiter = (path) =>
  eventually(async () =>
    expect(await clients.current.walk(`${path}/0*`).toArray()).toHaveLength(2),
  );

/** Returns a starter of workers that append their name to the checkpoint of each shard that they get. */
function createSharers(path) {
  const owners = {};
  const start = (version, name, division, more = {}) => {
    const task = async (shard) => {
      const stopped = once(shard.signal, 'abort');
      const names = `${shard.checkpoint?.text() ?? ''}${name}`;
      await shard.save(names);
      owners[shard.name] = names;
      await stopped;
    };
    return startWorker((options) =>
      clients[version].share(path, division, task, { ...options, ...more, name }),
    );
  };
  const expectOwners = (expected) =>
    eventually(() => expect(Object.values(owners).sort()).toEqual(expected));
  return { start, expectOwners };
}

describe.each([
  ['released', 'current'],
  ['current', 'released'],
])('a job that a %s worker starts, and a %s one joins', (first, second) => {
  const root = `/${first}`;

  it('divides its shards, and keeps their checkpoints when its count is converted', async () => {
    const { expectOwners, start } = createSharers(`${root}/count`);
    const stopA = start(first, 'a', 2);
    await expectOwners(['a', 'a']);
    const stopB = start(second, 'b', 2);
    await expectOwners(['a', 'ab']);
    await stopA();
    await expectOwners(['ab', 'ab']);

    const convert = (old) => [...old].map(([id, { body }]) => [Number(id) + 1, body]);
    const stopC = start(first, 'c', 3, { convert });
    await stopB();
    await expectOwners(['abc', 'abc', 'c']);
    await stopC();
    const refused = clients[second].share(`${root}/count`, 2, () => {});
    await expect(refused).rejects.toThrow('its checkpoints are for a count of 3');
    const stopD = start(second, 'd', 3);
    await expectOwners(['abcd', 'abcd', 'cd']);
    await stopD();
  });

  it('divides a shard for each file', async () => {
    const { expectOwners, start } = createSharers(`${root}/each`);
    const each = `${root}/tenants/*`;
    for (const name of ['acme', 'bolt']) await clients[first].set(`${root}/tenants/${name}`, '');
    const stopA = start(first, 'a', { each });
    await expectOwners(['a', 'a']);
    const stopB = start(second, 'b', { each });
    await expectOwners(['a', 'ab']);
    await stopA();
    await expectOwners(['ab', 'ab']);
    await stopB();
  });

  it('runs each time of its schedule once', async () => {
    const runs = [];
    const start = (version) =>
      startWorker((options) =>
        clients[version].schedule(
          `${root}/schedule`,
          '* * * * * *',
          ({ due }) => void runs.push({ version, dueMs: due.getTime() }),
          { ...options, catchUp: 'all' },
        ),
      );
    const waitForRuns = (count) => {
      const total = runs.length + count;
      return until(() => runs.length >= total);
    };
    const stopFirst = start(first);
    await waitForRuns(1);
    const stopSecond = start(second);
    await waitForRuns(2);
    await stopFirst();
    await waitForRuns(1);
    await stopSecond();
    expect([runs[0].version, runs.at(-1).version]).toEqual([first, second]);
    expect(runs.map(({ dueMs }) => dueMs - runs[0].dueMs)).toEqual(runs.map((_, i) => i * 1000));
  });

  it.each([
    ['is done', 'fulfilled', [first]],
    ['is repeated after a failure', 'rejected', [first, second]],
  ])('has a step that runs once, and %s', async (_, status, expected) => {
    const path = `${root}/once-${status}`;
    const runs = [];
    const gate = Promise.withResolvers();
    const run = (version, work = () => {}) =>
      clients[version].once(
        path,
        () => {
          runs.push(version);
          return work();
        },
        { lengthMs: patienceMs },
      );
    const running = run(first, () => gate.promise);
    await until(() => runs.length > 0);
    const outcomes = Promise.allSettled([running, run(second)]);
    await expectWaiter(path);
    if (status === 'fulfilled') gate.resolve();
    else gate.reject(new Error('the step has failed'));
    expect(await outcomes).toMatchObject([{ status }, { status: 'fulfilled' }]);
    for (const version of [first, second]) await run(version);
    expect(runs).toEqual(expected);
  });

  it('has one leader at a time', async () => {
    const path = `${root}/lead`;
    const events = [];
    const start = (version) => {
      const work = async (signal) => {
        events.push(`${version} starts`);
        if (!signal.aborted) await once(signal, 'abort');
        events.push(`${version} ends`);
      };
      return startWorker((options) => clients[version].lead(path, version, work, options));
    };
    const stopFirst = start(first);
    await until(() => events.length > 0);
    const stopSecond = start(second);
    await expectWaiter(path);
    expect((await clients[second].leader(path)).text()).toBe(first);
    await stopFirst();
    await until(() => events.includes(`${second} starts`));
    expect((await clients[first].leader(path)).text()).toBe(second);
    await stopSecond();
    expect(events).toEqual([first, second].flatMap((one) => [`${one} starts`, `${one} ends`]));
  });
});

it('lists a schedule of the latest release, and runs it by hand only in a current process', async () => {
  const path = '/listed';
  const job = clients.current.job(path);
  const start = (version) =>
    startWorker((options) => clients[version].schedule(path, '0 3 29 2 *', () => {}, options));
  const expectProcesses = (processes) =>
    eventually(async () =>
      expect(await job.status()).toMatchObject({ state: 'waiting', processes }),
    );
  const stopCurrent = start('current');
  await expectProcesses([expect.any(String)]);
  expect(await job.trigger()).toMatchObject({ error: null });
  await stopCurrent();
  await expectProcesses([]);
  const stopReleased = start('released');
  await expectProcesses(null);
  await expect(job.trigger()).rejects.toThrow('0.11.0');
  await expect(job.remove()).rejects.toThrow('0.11.0');
  await stopReleased();
});
