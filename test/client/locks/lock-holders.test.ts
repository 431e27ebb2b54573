// `close` while a function holds a lock, and a lock's guard as an option of writes.
import { beforeEach, describe, expect, it } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { get, isTemporary, put, when } from '../../../src/client/index.ts';
import { outcomeOf, World } from '../world.ts';

let world: World;
beforeEach(() => {
  world = new World();
});

function createGate() {
  let open: () => void;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

const holders = {
  withLock: (client, work) => client.withLock('/l', work),
  lead: (client, work) => client.lead('/l', '', (_, leadership) => work(leadership)),
};

describe.each(Object.entries(holders))('close() during %s', (_, hold) => {
  async function start() {
    const [client, gate] = [world.client(), createGate()];
    const held = { lock: null };
    const result = outcomeOf(
      hold(client, async (lock) => {
        held.lock = lock;
        await gate.opened;
        await client.set('/checkpoint', 'last', { guard: lock.guard });
      }),
    );
    await world.settle();
    const next = outcomeOf(world.client({}, 2).lock('/l'));
    await world.settle();
    return { client, gate, lock: held.lock, next, result };
  }

  it.each([{}, { drain: true }])(
    'with %j keeps the lock until the function returns',
    async (how) => {
      const { client, gate, lock, next, result } = await start();
      const closed = outcomeOf(client.close(how));
      await world.clock.advance(25_000);
      expect([lock.lost.aborted, closed.of(), next.of()]).toEqual([true, 'pending', 'pending']);
      gate.open();
      await world.clock.advance(1000);
      expect([result.of(), closed.of()]).toEqual([undefined, undefined]);
      expect([world.cluster.textAt('/checkpoint'), next.of().isLost]).toEqual(['last', false]);
      expect(client.isConnected).toBe(false);
    },
  );

  it('releases the lock at once with force, which also ends an earlier close', async () => {
    const { client, next } = await start();
    const closed = [outcomeOf(client.close()), outcomeOf(client.close({ force: true }))];
    await world.clock.advance(1000);
    expect([...closed.map((each) => each.of()), next.of().isLost]).toEqual([
      undefined,
      undefined,
      false,
    ]);
  });

  it.each([{}, { drain: true }])(
    'with %j inside the function does not wait for itself',
    async (how) => {
      const client = world.client();
      const result = outcomeOf(
        hold(client, async ({ guard }) => {
          await client.close(how);
          await client.set('/after', 'covered', { guard });
        }),
      );
      await world.clock.advance(2000);
      expect([result.of(), world.cluster.textAt('/after')]).toEqual([undefined, 'covered']);
      expect([world.cluster.paths('/l'), client.isConnected]).toEqual([[], false]);
    },
  );
});

it('starts no further function while it closes', async () => {
  const [client, gate] = [world.client(), createGate()];
  void client.withLock('/l', () => gate.opened);
  await world.settle();
  void client.close();
  let hasRun = false;
  const work = () => {
    hasRun = true;
  };
  await expect(client.withLock('/other', work)).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  expect([hasRun, world.cluster.paths('/other')]).toEqual([false, []]);
  gate.open();
});

it('still reports a lock that is lost while the client closes', async () => {
  const [client, gate] = [world.client(), createGate()];
  const result = outcomeOf(client.withLock('/l', () => gate.opened));
  await world.clock.advance(200);
  void client.close();
  world.cluster.delete(world.cluster.paths('/l')[0]);
  await world.settle();
  gate.open();
  await world.clock.advance(1000);
  expect(result.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
});

it.each(['its signal', 'close'])('lead rejects if its task fails when %s stops it', async (by) => {
  const [client, stop, failure] = [world.client(), new AbortController(), new Error('no flush')];
  const task = (signal) =>
    new Promise((_, reject) => signal.addEventListener('abort', () => reject(failure)));
  const result = outcomeOf(client.lead('/l', '', task, { signal: stop.signal }));
  await world.settle();
  if (by === 'close') void client.close();
  else stop.abort();
  await world.clock.advance(1000);
  expect([result.of(), world.cluster.paths('/l')]).toEqual([failure, []]);
});

describe("a lock's guard", () => {
  const writes = {
    set: (to, guard) => to.set('/d/a', '2', { guard }),
    setJson: (to, guard) => to.setJson('/d/a', 2, { guard }),
    'set with ifAbsent': (to, guard) => to.set('/d/new', '', { guard, ifAbsent: true }),
    'set with a ttl': (to, guard) => to.set('/d/a', '2', { guard, ttl: '1m' }),
    delete: (to, guard) => to.delete('/d/a', { guard }),
    count: (to, guard) => to.count('/d/a', 1, { guard }),
    'count with a ttl': (to, guard) => to.count('/d/new', 1, { guard, ttl: '1m' }),
    countInWindow: (to, guard) => to.countInWindow('/d/a', 1, { guard, ttl: '1m' }),
    createNumbered: (to, guard) => to.createNumbered('/d/', '', { guard }),
    update: (to, guard) => to.update('/d/a', () => '2', { guard }),
    deleteTree: (to, guard) => to.deleteTree('/d', { guard }),
    transact: (to, guard) => to.transact({ ifTrue: [put('/d/a', '2')] }, { guard }),
  };
  const read = () => world.cluster.paths('/app/').map((path) => [path, world.cluster.textAt(path)]);
  const countWrites = () => world.nodes[0].requests.filter((each) => 'session' in each).length;

  async function start() {
    const client = world.client();
    world.cluster.set('/app/d/a', '1');
    const lock = await client.namespace('/locks').lock('/l');
    return { client, app: client.namespace('/app'), lock };
  }

  it.each(Object.entries(writes))('lets %s write in another namespace', async (_, write) => {
    const { app, lock } = await start();
    const [before, count] = [read(), countWrites()];
    await write(app, lock.guard);
    expect(read()).not.toEqual(before);
    expect(countWrites() - count).toBe(1);
  });

  it.each(Object.entries(writes))('stops %s of a former holder', async (_, write) => {
    const { app, lock } = await start();
    const before = read();
    world.cluster.delete(`/locks${lock.path}`);
    await expect(write(app, lock.guard)).rejects.toMatchObject({
      code: 'ERR_LOCK_LOST',
      effect: 'none',
    });
    expect(read()).toEqual(before);
  });

  it('gives the results of the plain writes', async () => {
    const { app, lock } = await start();
    const { guard } = lock;
    expect(await app.set('/d/a', '5', { guard })).toBe(world.cluster.revision);
    expect(await app.count('/d/a', 2, { guard })).toEqual({
      value: 7,
      revision: world.cluster.revision,
    });
    const { path, revision } = await app.createNumbered('/n/', 'x', { guard });
    expect([revision, world.cluster.textAt(`/app${path}`)]).toEqual([world.cluster.revision, 'x']);
    for (let i = 0; i < 300; i++) world.cluster.set(`/app/many/${i}`);
    expect(await app.deleteTree('/many', { guard })).toBe(300);
  });

  it('tells a failed condition from a lost lock', async () => {
    const { app, lock } = await start();
    const { guard } = lock;
    await expect(app.set('/d/a', '', { guard, ifRevision: 99 })).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
    const decision = await app.transact(
      { compares: [when.absent('/d/a')], ifFalse: [get('/d/a')] },
      { guard },
    );
    expect([decision.succeeded, decision.results.map((file) => file.text())]).toEqual([
      false,
      ['1'],
    ]);
  });

  it('holds as a compare in every namespace, also as JSON', async () => {
    const { app, client, lock } = await start();
    const compares = [lock.guard, JSON.parse(JSON.stringify(lock.guard))];
    for (const to of [app, client]) expect((await to.transact({ compares })).succeeded).toBe(true);
  });

  it('is not replaced by anything else', async () => {
    const { app, lock } = await start();
    await expect(app.set('/d/a', '', { guard: lock })).rejects.toThrow(/not the lock itself/);
    await expect(app.set('/d/a', '', { guard: when.exists('/x') })).rejects.toThrow(TypeError);
    const unfenced = { ifFalse: [put('/d/a', '')] };
    await expect(app.transact(unfenced, { guard: lock.guard })).rejects.toThrow(/ifFalse/);
    expect(read()).toEqual([['/app/d/a', '1']]);
  });
});

it.each([
  ['ERR_NO_LEADER', true],
  ['ERR_OUTCOME_UNKNOWN', true],
  ['ERR_LOCK_LOST', true],
  ['ERR_ACCESS_DENIED', false],
  ['ERR_CANCELLED', false],
  ['ERR_STOPPED', false],
])('isTemporary of %s is %s', (code, expected) => {
  expect(isTemporary(new ClusterError(code, ''))).toBe(expected);
  expect(isTemporary(Object.assign(new Error(), { code }))).toBe(false);
});
