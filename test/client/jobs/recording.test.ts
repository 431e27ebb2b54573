// Which runs of `once` and `schedule` are recorded as done, and which are repeated.

import { beforeEach, describe, expect, it } from 'vitest';
import { when } from '../../../src/client/index.ts';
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

const sleep = (ms) => new Promise((resolve) => world.clock.after(ms, resolve));

async function advance(ms) {
  for (let left = ms; left > 0; left -= 500) await world.clock.advance(500);
}

const calls = {
  once: (client, work, options) => client.once('/job', work, options),
  schedule: (client, work, options) => client.schedule('/job', '1 0 * * * *', work, options),
};

describe.each(Object.entries(calls))('%s', (name, call) => {
  /** Only the first call of any process runs `work`. */
  function start(label, work = () => {}) {
    const [client, stop] = [world.client({}, ++seed), new AbortController()];
    const own = runs;
    const task = (run) => own.push(label) === 1 && work(run, client, stop.signal);
    call(client, task, { signal: stop.signal }).catch(() => undefined);
    return { client, stop };
  }

  async function startTwo(work) {
    const a = start('a', work);
    await advance(1500);
    start('b');
    await advance(500);
    return a;
  }

  const isDone = () => {
    const record = JSON.parse(world.cluster.textAt(`/job/.${name}`));
    return (record.last ?? record).error === null;
  };

  const ignoreErrors = (promise) => promise.catch(() => undefined);
  const stops = {
    abort: ({ stop }) => stop.abort(),
    close: ({ client }) => void client.close(),
    drain: ({ client }) => void client.drain(),
    loss: () => world.cluster.revokeAllLeases(),
  };
  const functions = {
    'looks at nothing': () => sleep(3000),
    'takes its signal': ({ signal }) => Promise.race([waitForAbort(signal), sleep(3000)]),
    "checks the caller's signal": (_, __, signal) => waitForAbort(signal),
    'ignores the errors of withLock': async (_, client) => {
      for (let i = 0; i < 3; i++) await ignoreErrors(client.withLock('/l', () => sleep(1000)));
    },
    'throws the errors of withLock': async (_, client) => {
      for (let i = 0; i < 3; i++) await client.withLock('/l', () => sleep(1000));
    },
    'stops for the loss of another lock': async (_, client) => {
      await using lock = await client.lock('/l');
      await waitForAbort(lock.lost);
    },
    'returns if a guarded write fails': async ({ guard }, client) => {
      while (await ignoreErrors(client.set('/out', '', { guard }))) await sleep(500);
    },
    'returns if a guarded transaction throws': async ({ guard }, client) => {
      while (await ignoreErrors(client.transact({ compares: [guard] }))) await sleep(500);
    },
    'has a transaction that fails for another compare': ({ guard }, client) =>
      client.transact({ compares: [guard, when.exists('/none')] }),
    'returns if its guard is refused': async ({ guard }, client) => {
      await sleep(3000);
      await ignoreErrors(client.set('/out', '', { guard }));
    },
    'returns if its transaction fails': async ({ guard }, client) => {
      await sleep(3000);
      await client.transact({ compares: [guard] });
    },
  };

  it.each([
    ['abort', "checks the caller's signal", 2],
    ['abort', 'takes its signal', 2],
    ['abort', 'looks at nothing', 2],
    ['close', 'takes its signal', 2],
    ['close', 'looks at nothing', 1],
    ['close', 'ignores the errors of withLock', 2],
    ['close', 'throws the errors of withLock', 2],
    ['close', 'has a transaction that fails for another compare', 1],
    ['drain', 'takes its signal', 1],
    ['drain', 'ignores the errors of withLock', 1],
  ])('after %s, a function that %s is called %i times', async (stop, work, count) => {
    stops[stop](await startTwo(functions[work]));
    await advance(8000);
    expect([runs.length, isDone(), warnings]).toEqual([count, true, []]);
  });

  it.each([
    ['looks at nothing', 1],
    ['takes its signal', 2],
    ['returns if its guard is refused', 2],
    ['returns if its transaction fails', 2],
  ])('after a lost lease, a function that %s is called %i times', async (work, count) => {
    start('a', functions[work]);
    await advance(2000);
    stops.loss();
    await advance(8000);
    const reports = Array(count - 1).fill(expect.stringContaining('its file was deleted'));
    expect([runs.length, isDone(), warnings]).toEqual([count, true, reports]);
  });

  it.each([
    'stops for the loss of another lock',
    'returns if a guarded write fails',
    'returns if a guarded transaction throws',
  ])('after an outage, a function that %s is repeated', async (work) => {
    start('a', functions[work]);
    await advance(2000);
    world.nodes[0].die();
    await advance(14_000);
    world.nodes[0].mood = 'up';
    await advance(10_000);
    expect([runs.length, isDone(), warnings]).toEqual([2, true, []]);
  });

  it.each([
    ['its lease', async (client) => (await client.lock('/l')).lease.release()],
    ['a revocation', async (client) => client.revoke((await client.lock('/l')).lease)],
    ['its file', async (client) => client.delete((await client.lock('/l')).path)],
    [
      'a lease that runs out',
      async (client) => client.lock('/l', { lease: await client.grant(1000, { keep: false }) }),
    ],
  ])('records a function that ends a lock of its own through %s', async (_, lockAndEnd) => {
    start('a', (_, client) => lockAndEnd(client).then(() => sleep(3000)));
    await advance(8000);
    expect([runs, isDone(), warnings]).toEqual([['a'], true, []]);
  });

  it('says so if another process has repeated a run that finished without its lock', async () => {
    await startTwo(() => sleep(5000));
    stops.loss();
    await advance(8000);
    expect([runs, warnings]).toEqual([['a', 'b'], [expect.stringContaining('had lost its lock')]]);
  });

  describe('a function that returns during an outage of 14 s', () => {
    const work = async ({ guard }, client) => {
      await client.set('/out', '', { guard });
      await sleep(13_000);
    };

    async function haveOutage(onEnd = () => {}) {
      world.nodes[0].die();
      await advance(14_000);
      onEnd();
      world.nodes[0].mood = 'up';
      await advance(10_000);
    }

    it('is recorded before another process gets the lock', async () => {
      await startTwo(work);
      await haveOutage();
      expect([runs, isDone(), warnings]).toEqual([['a'], true, []]);
    });

    it('is recorded under the next lock, if its own has expired', async () => {
      start('a', work);
      await advance(2000);
      await haveOutage(stops.loss);
      expect([runs, isDone(), warnings]).toEqual([['a'], true, []]);
    });

    it('is reported as unrecorded if its process stops first', async () => {
      const a = await startTwo(work);
      world.nodes[0].die();
      await advance(14_000);
      a.stop.abort();
      await advance(15_000);
      expect(warnings).toEqual([expect.stringContaining('may be repeated')]);
    });
  });

  it('waits for room to record a run, and says why', async () => {
    await startTwo(() => sleep(3000));
    world.nodes[0].refuse = ({ kind }) => (kind === 'transact' ? 'ERR_QUOTA_EXCEEDED' : null);
    await advance(5000);
    world.nodes[0].refuse = () => null;
    await advance(8000);
    expect([runs, isDone()]).toEqual([['a'], true]);
    expect(warnings).toContainEqual(expect.stringContaining('ERR_QUOTA_EXCEEDED'));
  });
});
