// Semaphores, read-write locks, `withLock` and `lead`.
import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { ClusterError, createPrng } from '../../../src/base/index.ts';
import { collectWarnings } from '../warnings.ts';
import { begin, codeOf, outcomeOf, World } from '../world.ts';

/**
 * Joins, releases and cancels at random, several at a time. After each step, exactly the entries
 * that `mayHold` selects from the queue must hold.
 */
async function checkRandomSteps(seed, kinds, acquire, mayHold) {
  const world = new World();
  const prng = createPrng(seed);
  const clients = [world.client(), world.client()];
  let queue = [];
  for (let step = 0; step < 40; step++) {
    for (let leaving = queue.length > 14 ? 3 : prng.below(3) - 1; leaving > 0; leaving--) {
      const entry = queue[prng.below(queue.length || 1)];
      queue = queue.filter((other) => other !== entry);
      if (entry?.outcome.of() === 'pending') entry.cancel.abort();
      else void entry?.outcome.of().release();
    }
    const kind = kinds[prng.below(kinds.length)];
    const cancel = new AbortController();
    const outcome = outcomeOf(acquire(clients[prng.below(2)], kind, { signal: cancel.signal }));
    queue.push({ kind, cancel, outcome });
    await world.settle();
    const states = queue.map((entry) => entry.outcome.of().isLost === false);
    expect(states, `seed ${seed}, step ${step}`).toEqual(queue.map((_, i) => mayHold(queue, i)));
  }
}

describe('a semaphore', () => {
  it.each([1, 2, 3, 12])('with %i permits is held by exactly the first entries @slow', (permits) =>
    checkRandomSteps(
      permits,
      ['permit'],
      (client, _, options) => client.semaphore('/s', permits, options),
      (_, i) => i < permits,
    ),
  );

  it('wakes few waiters per release, and keeps the body of its holders', async () => {
    const { client, world } = begin();
    world.cluster.set('/s/0-unrelated');
    const permits = [];
    for (let i = 0; i < 40; i++) permits.push(client.semaphore('/s', 2, { body: `holder ${i}` }));
    await world.settle();
    const before = world.of('walk').length;
    await (await permits[0]).release();
    await world.settle();
    expect(world.cluster.textAt((await permits[2]).path)).toBe('holder 2');
    expect(world.of('walk').length - before).toBeLessThan(10);
  });

  it.each([
    { before: 3, entries: 3, after: 2, waitMs: 0 },
    { before: 1, entries: 5, after: 3, waitMs: 0 },
    { before: 40, entries: 40, after: 2, waitMs: 2000 },
  ])('wakes a waiter after a change from $before to $after permits', async (given) => {
    const { client, world } = begin();
    for (let i = 0; i < given.entries; i++) outcomeOf(client.semaphore('/s', given.before));
    await world.settle();
    const earlier = world.cluster.paths('/s');
    const waiter = outcomeOf(client.semaphore('/s', given.after));
    await world.settle();
    while (earlier.length > given.after) world.cluster.delete(earlier.shift());
    await world.settle();
    expect(waiter.of()).toBe('pending');
    world.cluster.delete(earlier.shift());
    await world.clock.advance(given.waitMs);
    await world.settle();
    expect(waiter.of()).toMatchObject({ isLost: false });
  });

  it('serves a long queue in order without polling @slow', async () => {
    const { client, world } = begin();
    const order = [];
    const use = async (_, i) => {
      const permit = await client.semaphore('/s', 2);
      order.push(i);
      await permit.release();
    };
    await Promise.all(Array.from({ length: 80 }, use));
    expect(order.filter((entry, position) => entry > position + 1)).toEqual([]);
    expect([order.length, world.cluster.paths('/s')]).toEqual([80, []]);
  });

  it('marks a holder before the call resolves, and stores only the entries', async () => {
    const { client, node, world } = begin();
    const first = await client.semaphore('/s', 2);
    world.fates('transact', 'slow');
    const second = outcomeOf(client.semaphore('/s', 2));
    await world.settle();
    expect(second.of()).toBe('pending');
    node.sendDelayedResponses();
    await world.settle();
    expect(world.cluster.paths('/s')).toEqual([first.path, second.of().path]);
  });

  it('leaves the queue if it is cancelled while it marks its entry', async () => {
    const { client, world } = begin();
    const first = await client.semaphore('/s', 2);
    world.fates('transact', 'mute');
    const cancel = new AbortController();
    const second = outcomeOf(client.semaphore('/s', 2, { signal: cancel.signal }));
    await world.settle();
    cancel.abort();
    await world.settle();
    expect([second.of().code, world.cluster.paths('/s')]).toEqual(['ERR_CANCELLED', [first.path]]);
  });

  it('rejects an invalid number of permits', async () => {
    for (const permits of [0, 1001, 1.5, undefined])
      await expect(begin().client.semaphore('/s', permits)).rejects.toThrow('number of permits');
  });
});

it.each([1, 2, 3])(
  'a read-write lock admits readers together and writers alone (seed %i)',
  (seed) =>
    checkRandomSteps(
      seed,
      ['readLock', 'readLock', 'readLock', 'writeLock'],
      (client, kind, options) => client[kind]('/rw', options),
      (queue, i) => i === 0 || queue.slice(0, i + 1).every(({ kind }) => kind === 'readLock'),
    ),
);

describe('withLock', () => {
  it('releases the lock whether the function returns or throws', async () => {
    const { client, world } = begin();
    expect(await client.withLock('/l', () => world.cluster.paths('/l').length)).toBe(1);
    await expect(client.withLock('/l', () => Promise.reject(new Error('own')))).rejects.toThrow(
      'own',
    );
    expect(await client.withLock('/l', (lock) => lock.release().then(() => 7))).toBe(7);
    expect(world.cluster.paths('/l')).toEqual([]);
  });

  const innerCalls = [
    (client) => client.withLock('/app/l', () => {}),
    (client) => client.lock('/app/l', { timeoutMs: 60_000 }).then(({ release }) => release()),
    (client) =>
      client.withLock('/other', async () => (await client.namespace('/app').lock('/l')).release()),
    (client) => client.campaign('/app/l', '').then(({ resign }) => resign()),
    (client) => {
      const stop = new AbortController();
      return client.lead('/app/l', '', () => stop.abort(), { signal: stop.signal });
    },
  ];

  it.each([
    ...innerCalls,
    (client) => Promise.all([client.get('/a'), client.lock('/app/l')]),
    async function recurse(client, depth = 50) {
      await (depth === 0 ? client.lock('/app/l') : recurse(client, depth - 1));
    },
  ])('fails if its function awaits the same lock: %# @slow', async (inner) => {
    const { client, world } = begin();
    const outer = outcomeOf(client.withLock('/app/l', () => inner(client)));
    await world.clock.runUntil(() => outer.of() !== 'pending', 5000);
    expect(outer.of()).toMatchObject({
      code: 'ERR_BAD_ARGUMENT',
      message: expect.stringContaining('not reentrant'),
    });
    expect(world.cluster.paths('/')).toEqual([]);
  });

  describe.each([
    { heldMs: 500, warnings: [] },
    { heldMs: 7000, warnings: [expect.stringContaining('this is a deadlock if')] },
  ])('held for $heldMs ms', ({ heldMs, warnings }) => {
    it.each(innerCalls)('queues a call that its function does not await: %#', async (inner) => {
      const { client, world } = begin();
      const reported = collectWarnings();
      const gate = new AbortController();
      let started;
      const outer = client.withLock('/app/l', () => {
        started = outcomeOf(inner(client));
        return once(gate.signal, 'abort');
      });
      await world.settle();
      await world.clock.advance(heldMs);
      expect(started.of()).toBe('pending');
      gate.abort();
      await outer;
      await world.settle();
      expect([started.of(), reported]).toEqual([undefined, warnings]);
    });
  });

  it('fails when its function begins to await a call that it started earlier', async () => {
    const { client, world } = begin();
    collectWarnings();
    const gate = new AbortController();
    const outer = outcomeOf(
      client.withLock('/l', async () => {
        const inner = client.lock('/l');
        await once(gate.signal, 'abort');
        await inner;
      }),
    );
    await world.settle();
    await world.clock.advance(4000);
    gate.abort();
    await world.clock.runUntil(() => outer.of() !== 'pending', 5000);
    expect(outer.of()).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  });

  it('lets the signal and the timeout of a nested call end its wait', async () => {
    const { client, world } = begin();
    const stop = new AbortController();
    const outer = outcomeOf(
      client.withLock('/l', () =>
        Promise.all(
          [{ signal: stop.signal }, { timeoutMs: 500 }].map((o) => codeOf(client.lock('/l', o))),
        ),
      ),
    );
    await world.settle();
    stop.abort();
    await world.clock.runUntil(() => outer.of() !== 'pending', 2000);
    expect(outer.of()).toEqual(['ERR_CANCELLED', 'ERR_TIMEOUT']);
  });

  it('queues concurrent callers, and a caller whose outer lock has been released', async () => {
    const { client } = begin();
    const count = () => client.withLock('/l', () => client.count('/n', 1));
    await Promise.all([count(), count()]);
    const last = await client.withLock('/l', (lock) => lock.release().then(count));
    expect(last.value).toBe(3);
  });

  it('fails if the lock was lost before the function finished', async () => {
    const { client, world } = begin();
    const running = client.withLock('/l', async ({ path }) => {
      world.cluster.delete(path);
      await world.settle();
    });
    await expect(running).rejects.toMatchObject({ code: 'ERR_LOCK_LOST', effect: 'unknown' });
  });
});

describe('lead', () => {
  it('stops the task during an outage, and is elected again afterwards', async () => {
    const { client, node, world } = begin();
    const signals = [];
    const retries = [];
    const options = { lengthMs: 2000, onRetry: ({ code }) => retries.push(code) };
    const leading = outcomeOf(client.lead('/e', 'me', (signal) => signals.push(signal), options));
    await world.settle();
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    node.mood = 'down';
    node.cut();
    await world.clock.runUntil(() => retries.includes('ERR_UNREACHABLE'), 60_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    node.mood = 'up';
    await world.clock.runUntil(() => signals.length === 2, 60_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    expect(retries[0]).toBe('ERR_LOCK_LOST');
    await client.close();
    await world.clock.runUntil(() => leading.of() !== 'pending', 5000);
    expect([leading.of(), signals[1].aborted]).toEqual([undefined, true]);
  });

  it('aborts the signal and campaigns again if the task resigns', async () => {
    const { client, world } = begin();
    const signals = [];
    const task = (signal, { resign }) => signals.push(signal) === 1 && resign();
    void client.lead('/e', 'me', task);
    await world.clock.runUntil(() => signals.length === 2, 5000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    await client.close();
  });

  it('reports no retry when the client is closed', async () => {
    const { client, world } = begin();
    const retries = [];
    const onRetry = ({ code }) => retries.push(code);
    const leading = outcomeOf(client.lead('/e', 'me', () => {}, { onRetry }));
    await world.settle();
    await client.close();
    await world.clock.runUntil(() => leading.of() !== 'pending', 5000);
    expect([leading.of(), retries]).toEqual([undefined, []]);
  });

  /** Starts a task that throws the result of `fail` once its signal is aborted. */
  async function leadThenFail(fail) {
    const { client, world } = begin();
    const stop = new AbortController();
    const retries = [];
    const task = async (signal) => {
      await once(signal, 'abort');
      throw fail(signal);
    };
    const options = { signal: stop.signal, onRetry: (error) => retries.push(error) };
    const leading = outcomeOf(client.lead('/e', 'me', task, options));
    await world.settle();
    return { client, leading, retries, stop, world };
  }

  it.each([new Error('disk full'), new ClusterError('ERR_OUTCOME_UNKNOWN', 'last write')])(
    'rejects with the error of a task that is stopping: %s',
    async (error) => {
      const { leading, stop, world } = await leadThenFail(() => error);
      stop.abort();
      await world.settle();
      expect([leading.of(), world.cluster.paths('/e')]).toEqual([error, []]);
    },
  );

  it.each([
    (signal) => signal.reason,
    (signal) => new Error('wrapped', { cause: signal.reason }),
    () => new DOMException('aborted', 'AbortError'),
    () => new ClusterError('ERR_CANCELLED', 'cancelled'),
  ])('does not warn if the task only reports the abort: %s', async (fail) => {
    const warnings = collectWarnings();
    const { leading, stop, world } = await leadThenFail(fail);
    stop.abort('enough');
    await world.settle();
    expect([leading.of(), warnings]).toEqual([undefined, []]);
  });

  it('passes the error of a task that lost the leadership to onRetry', async () => {
    const warnings = collectWarnings();
    const cause = new Error('disk full');
    const { client, leading, retries, world } = await leadThenFail(() => cause);
    world.cluster.delete(world.cluster.paths('/e')[0]);
    await world.clock.runUntil(() => world.cluster.paths('/e').length === 1, 5000);
    expect(retries).toMatchObject([{ code: 'ERR_LOCK_LOST', cause }]);
    await world.settle();
    await client.close();
    await world.clock.runUntil(() => leading.of() !== 'pending', 5000);
    expect([leading.of(), warnings]).toEqual([cause, []]);
  });

  it('rejects if the task uses another client that is closed', async () => {
    const other = begin().client;
    await other.close();
    const leading = begin().client.lead('/e', 'me', () => other.get('/a'));
    await expect(leading).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  });

  it('resigns and rejects if the task fails or the path is invalid', async () => {
    const { client, world } = begin();
    await expect(client.lead('/e', '', () => Promise.reject(new Error('own')))).rejects.toThrow(
      'own',
    );
    expect(world.cluster.paths('/e')).toEqual([]);
    await expect(client.lead('/a b', '', () => {})).rejects.toMatchObject({ code: 'ERR_BAD_PATH' });
  });
});
