// Calls `close` at every step of each method that holds a lock, from before its first request to its last.
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { collectWarnings } from '../warnings.ts';
import { outcomeOf, World } from '../world.ts';

/** `work` takes the guard and the signal. `codes` are the errors that the reference allows before it is called. */
const methods = {
  withLock: {
    call: (client, work) => client.withLock('/job', ({ guard }) => work(guard)),
    codes: ['ERR_STOPPED', 'ERR_OUTCOME_UNKNOWN', 'ERR_LOCK_LOST'],
  },
  lead: {
    call: (client, work) => client.lead('/job', '', (signal, { guard }) => work(guard, signal)),
  },
  share: {
    call: (client, work) => client.share('/job', 2, ({ guard, signal }) => work(guard, signal)),
  },
  'share with each': {
    call: (client, work) =>
      client.share('/job', { each: '/tenants/*' }, ({ guard, signal }) => work(guard, signal)),
  },
  schedule: {
    call: (client, work) => client.schedule('/job', '* * * * * *', ({ guard }) => work(guard)),
  },
  once: {
    call: (client, work) => client.once('/job', ({ guard }) => work(guard)),
    codes: ['ERR_STOPPED'],
  },
};

/** Returns false if the method sent fewer requests than `step`. */
async function closeAt(name, step, prng) {
  const { call, codes } = methods[name];
  const world = new World();
  world.originMs -= 100;
  world.cluster.set('/tenants/acme');
  const client = world.client({}, step);
  const writes = [];
  let running = 0;
  const work = async (guard, signal) => {
    running++;
    if (signal) await waitForAbort(signal);
    writes.push(await client.set('/out', '', { guard }).catch((error) => error));
    running--;
  };
  let closed = null;
  // The fake node runs in the context of the request's sender.
  const close = AsyncLocalStorage.bind(() => {
    closed ??= outcomeOf(client.close().then(() => running));
  });
  const [node] = world.nodes;
  let isReached = step === 0;
  node.fate = () => {
    if (node.requests.length !== step) return 'answer';
    isReached = true;
    // The call comes before the response, or shortly after it.
    const later = (turns) => (turns === 0 ? close() : setImmediate(later, turns - 1));
    later(prng.below(3));
    return 'answer';
  };
  const result = outcomeOf(call(client, work));
  if (step === 0) close();
  for (let i = 0; i < 6; i++) await world.clock.advance(100);
  close();
  for (let i = 0; i < 3; i++) await world.clock.advance(300);

  const where = `${name} at request ${step}`;
  const allowed = writes.length === 0 && codes ? codes : [undefined];
  expect(result.of(), where).not.toBe('pending');
  expect([...allowed, ...(name === 'once' ? [undefined] : [])], where).toContain(
    result.of()?.code ?? (result.of() instanceof Error ? result.of() : undefined),
  );
  if (name === 'once')
    expect(result.of() === undefined, where).toBe(
      world.cluster.textAt('/job/.once')?.includes('"error":null') ?? false,
    );
  expect([closed.of(), client.isConnected], where).toEqual([0, false]);
  expect(writes, where).toEqual(writes.map(() => expect.any(Number)));
  const entries = world.cluster.paths('/job/').filter((path) => /\/(?!0{16})\d{16}$/.test(path));
  expect(entries, where).toEqual([]);
  return isReached;
}

it.each(Object.keys(methods))('ends %s as its reference says', async (name) => {
  const [prng, warnings] = [createPrng(1), collectWarnings()];
  let step = 0;
  while (await closeAt(name, step, prng)) step++;
  expect([step > 3, warnings]).toEqual([true, []]);
});

it('waits for the other holders when two call it, and keeps their locks', async () => {
  const world = new World();
  const client = world.client();
  const [start, end] = [Promise.withResolvers(), Promise.withResolvers()];
  const held = [];
  const closeInside = async ({ path }) => {
    await start.promise;
    await client.close();
    held.push(world.cluster.textAt(path) !== null);
  };
  const results = ['/a', '/b'].map((path) => outcomeOf(client.withLock(path, closeInside)));
  void client.withLock('/c', () => end.promise);
  await world.settle();
  start.resolve();
  await world.settle();
  expect(held).toEqual([]);
  end.resolve();
  await world.settle();
  expect([held, results.map(({ of }) => of()), client.isConnected]).toEqual([
    [true, true],
    [undefined, undefined],
    false,
  ]);
});

it('waits for every holder if a timer of one that has returned calls it', async () => {
  const world = new World();
  const client = world.client();
  const [fire, end] = [Promise.withResolvers(), Promise.withResolvers()];
  let closed;
  void client.withLock('/a', () => {
    closed = outcomeOf(fire.promise.then(() => client.close()));
  });
  void client.withLock('/b', () => end.promise);
  await world.settle();
  fire.resolve();
  await world.settle();
  expect(closed.of()).toBe('pending');
  end.resolve();
  await world.settle();
  expect([closed.of(), client.isConnected]).toEqual([undefined, false]);
});
