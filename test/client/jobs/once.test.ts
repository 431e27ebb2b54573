import { beforeEach, expect, it } from 'vitest';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { collectWarnings } from '../warnings.ts';
import { outcomeOf, World } from '../world.ts';

let world: World;
let runs: string[];
let seed = 0;
beforeEach(() => {
  [world, runs] = [new World(), []];
});

function call(label, work = () => {}, options = {}) {
  const client = world.client({}, ++seed);
  const record = (run) => runs.push(label) && work(run);
  return { client, result: outcomeOf(client.once('/step', record, options)) };
}

async function advance(ms) {
  for (let left = ms; left > 0; left -= 200) await world.clock.advance(200);
}

it('runs in one caller, and resolves in all when the work is done', async () => {
  const { promise, resolve } = Promise.withResolvers();
  const callers = [...'abc'].map((label) => call(label, () => promise).result);
  await advance(1000);
  expect(callers.map(({ of }) => of())).toEqual(['pending', 'pending', 'pending']);
  resolve();
  await advance(1000);
  const { revision } = world.cluster;
  callers.push(call('late').result);
  await advance(400);
  expect([runs, callers.map(({ of }) => of())]).toEqual([['a'], Array(4).fill(undefined)]);
  expect(world.cluster.revision).toBe(revision);
});

it('rejects in the caller whose function threw, and lets the next one try', async () => {
  const error = new Error('no column');
  const [a, b] = [call('a', () => Promise.reject(error)), call('b')];
  await advance(1000);
  expect([runs, a.result.of(), b.result.of()]).toEqual([['a', 'b'], error, undefined]);
});

it('waits through an outage, and repeats the work that it has stopped', async () => {
  world.nodes[0].mood = 'down';
  const { result } = call('a', ({ signal }) => runs.length === 1 && waitForAbort(signal));
  for (const mood of ['up', 'down', 'up']) {
    await advance(12_000);
    expect(result.of()).toBe('pending');
    if (mood === 'down') world.nodes[0].die();
    else world.cluster.revokeAllLeases();
    world.nodes[0].mood = mood;
  }
  await advance(4000);
  expect([runs, result.of()]).toEqual([['a', 'a'], undefined]);
});

it('reports no success for work that returned on its signal', async () => {
  const stop = new AbortController();
  const a = call('a', ({ signal }) => waitForAbort(signal), { signal: stop.signal });
  const b = call('b');
  await advance(400);
  stop.abort();
  await advance(400);
  expect([runs, b.result.of()]).toEqual([['a', 'b'], undefined]);
  expect(a.result.of()).toMatchObject({ code: 'ERR_CANCELLED', effect: 'unknown' });
});

it('repeats work that blocks the process beyond its lease with a longer one, and says so', async () => {
  const warnings = collectWarnings();
  const block = ({ guard, signal }) => {
    world.clock.jump(3500);
    if (world.of('enqueue').at(-1).lengthMs < 3500) world.cluster.delete(guard.path);
    signal.throwIfAborted();
  };
  const { result } = call('a', block, { lengthMs: 2000 });
  await advance(8000);
  expect([runs, result.of(), warnings]).toEqual([
    ['a', 'a'],
    undefined,
    [expect.stringMatching(/stalled .* 3500 ms.* "lengthMs"/)],
  ]);
});

it('aborts and fences work after runTimeoutMs, and lets the next caller try', async () => {
  let first;
  const hang = (run) => {
    first = run;
    return new Promise(() => {});
  };
  const [a, b] = [call('a', hang, { runTimeoutMs: 3000 }), call('b')];
  await advance(2800);
  expect([runs, first.signal.aborted]).toEqual([['a'], false]);
  await advance(600);
  expect([runs, first.signal.reason, b.result.of()]).toEqual([
    ['a', 'b'],
    a.result.of(),
    undefined,
  ]);
  expect(a.result.of()).toMatchObject({ code: 'ERR_TIMEOUT', effect: 'unknown' });
  const write = a.client.set('/out', '', { guard: first.guard });
  expect(await world.outcomeAfter(100, write)).toMatchObject({ code: 'ERR_LOCK_LOST' });
});

it('rejects with the timeout of a lock that the work waits for', async () => {
  const other = world.client({}, ++seed);
  await other.lock('/busy');
  const a = call('a', () => a.client.lock('/busy', { timeoutMs: 1000 }));
  await advance(3000);
  expect([runs, a.result.of().isHeld]).toEqual([['a'], true]);
});

it('fails if its work waits for its own lock', async () => {
  const a = call('a', async () => void (await a.client.lock('/step')));
  await advance(4000);
  expect(a.result.of().message).toContain('not reentrant');
});

it('does not take a generator for work that is done', async () => {
  const { result } = call('a', async function* () {});
  await advance(400);
  expect(result.of().message).toContain('is a generator');
});

it('refuses to guess from a damaged record', async () => {
  world.cluster.set('/step/.once', 'done?');
  const { result } = call('a');
  await advance(400);
  expect([runs, result.of().message]).toEqual([[], expect.stringContaining('is damaged')]);
});
