// Locks: which client is first, which is woken, and what is left behind.
import { beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/index.ts';
import type { Lock, LockOptions } from '../../../src/client/index.ts';
import type { FakeCluster } from '../fake-cluster.ts';
import type { FakeNode } from '../fake-node.ts';
import { outcomeOf, World } from '../world.ts';

let world: World;
let cluster: FakeCluster;
let node: FakeNode;
beforeEach(() => {
  world = new World();
  cluster = world.cluster;
  node = must(world.nodes[0], 'there is a node');
});

const settle = (): Promise<void> => world.settle();

const grantLease = () => cluster.do({ kind: 'grant', lengthMs: 600_000, window: 0 }).lease;

/** Writes the entry of another client. */
const setEntry = (path, lease) =>
  cluster.do({ kind: 'set', path, body: new Uint8Array(), guard: -1, lease });

/** Starts waiting for the lock and returns the outcome so far. */
async function waiter(options: LockOptions = {}, client = world.client()) {
  const outcome = outcomeOf(client.lock('/l', options));
  await settle();
  return { client, outcome, held: () => outcome.of() as Lock };
}

/** Applies `changes` while the client is disconnected, and compacts them before it reconnects. */
async function missed(changes: () => void): Promise<void> {
  node.cut();
  cluster.set('/else');
  changes();
  cluster.set('/else');
  cluster.oldest = cluster.revision + 1;
  await settle();
}

/** Calls `act` when the next request of `kind` arrives, before the node handles it. */
function whenNext(kind: 'walk' | 'enqueue', act: () => void): void {
  let isFirst = true;
  node.fate = (request) => {
    if (request.kind === kind && isFirst) {
      isFirst = false;
      act();
    }
    return 'answer';
  };
}

/** Without a session, a client creates its entry with separate requests, and then reads the queue. */
const readingWaiter = () => waiter({}, world.client({ sessionLengthMs: null }));

describe('a lock', () => {
  it('is acquired immediately if it is free, with its creation revision as the token', async () => {
    cluster.set('/else');
    const held = await world.client().lock('/l', { body: 'me' });
    expect(held.token).toBe(2);
    expect(held.path).toBe('/l/0000000000000002');
    expect(cluster.paths('/l')).toEqual([held.path]);
    expect(held.isLost).toBe(false);
  });

  it('can be resumed by another process from its path, token and lease', async () => {
    const first = await world.client().lock('/l');
    const noted = { path: first.path, token: first.token, lease: first.lease.id };
    const second = must(await world.client().resumeLock(noted), 'the lock can be resumed');
    expect([second.token, second.isLost]).toEqual([first.token, false]);
    await second.release();
    expect(cluster.paths('/l')).toEqual([]);
    expect(await world.client().resumeLock(noted)).toBe(null);
  });

  it('rejects an invalid path before granting a lease', async () => {
    const client = world.client();
    for (const directory of ['l', '/l/', '/a b', '/a//b']) {
      const expected = {
        code: 'ERR_BAD_PATH',
        message: expect.stringContaining(`"${directory}" is not a valid directory path: a path`),
      };
      await expect(client.lock(directory)).rejects.toMatchObject(expected);
      await expect(client.leader(directory)).rejects.toMatchObject(expected);
    }
    expect(world.of('grant')).toEqual([]);
  });

  it('cannot be resumed with a wrong token', async () => {
    const { lease, path, token } = await world.client().lock('/l');
    const wrong = { path, token: token + 1, lease: lease.id };
    expect(await world.client().resumeLock(wrong)).toBe(null);
  });

  it('passes to the waiters in arrival order, with increasing tokens', async () => {
    const first = await waiter();
    const others = [await waiter(), await waiter(), await waiter()];
    expect(others.map(({ outcome }) => outcome.of())).toEqual(['pending', 'pending', 'pending']);
    let last = first.held();
    for (const { held } of others) {
      await last.release();
      await settle();
      expect(held().token).toBeGreaterThan(last.token);
      last = held();
    }
  });

  it('wakes only one waiter on release', async () => {
    const first = await waiter();
    for (let i = 0; i < 20; i++) await waiter();
    const walks = world.of('walk').length;
    await first.held().release();
    await settle();
    expect(world.of('walk').length - walks).toBe(1);
  });

  it('stays with its holder when a waiter in the middle of the queue leaves', async () => {
    const first = await waiter();
    const abort = new AbortController();
    const second = await waiter({ signal: abort.signal });
    const third = await waiter();
    abort.abort();
    await settle();
    expect(second.outcome.of()).toMatchObject({ code: 'ERR_CANCELLED' });
    expect(third.outcome.of()).toBe('pending');
    await first.held().release();
    await settle();
    expect(third.held().isLost).toBe(false);
  });

  it('ignores files that are not queue entries', async () => {
    cluster.set('/l/0');
    cluster.set('/l/README');
    cluster.set('/l/00000000000000001');
    cluster.set('/l/deeper/0000000000000001');
    expect((await waiter()).held().isLost).toBe(false);
  });

  it.each([
    ['withLock', '/l/', (client) => client.withLock('/l', () => 'held')],
    ['tryLock', '/l/', (client) => client.tryLock('/l')],
    ['readLock', '/l/write/', (client) => client.readLock('/l')],
    ['semaphore', '/l/', (client) => client.semaphore('/l', 1)],
    ['campaign', '/l/', (client) => client.campaign('/l', '')],
  ])('%s names a numbered data file instead of waiting for it', async (_, prefix, acquire) => {
    const client = world.client();
    for (const options of [{}, { ttl: '7d' }]) {
      const { path } = await client.createNumbered(prefix, 'order', options);
      expect(await world.outcomeAfter(1000, acquire(client))).toMatchObject({
        code: 'ERR_BAD_ARGUMENT',
        message: expect.stringContaining(path),
      });
      expect(cluster.paths('/l')).toEqual([path]);
      await client.delete(path);
    }
    await client.createNumbered('/l/orders/', 'order');
    expect(await acquire(client)).toBeTruthy();
  });

  it('leader does not take a numbered data file for a candidate', async () => {
    const client = world.client();
    const { path } = await client.createNumbered('/l/', 'order');
    await expect(client.leader('/l')).rejects.toThrow(path);
  });

  it("a transaction rejects a lock's token in place of its guard", async () => {
    const client = world.client();
    const { guard, token } = await client.lock('/l');
    await expect(client.transact({ compares: [token] })).rejects.toThrow('lock.guard');
    expect((await client.transact({ compares: [guard] })).succeeded).toBe(true);
  });

  it('is not granted if the lease expired during the read', async () => {
    whenNext('walk', () => world.clock.jump(10_000));
    const { outcome } = await readingWaiter();
    expect(outcome.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
    expect(cluster.paths('/l')).toEqual([]);
  });

  it('is not granted if its file was deleted', async () => {
    whenNext('walk', () => cluster.delete(must(cluster.paths('/l')[0], 'its file')));
    const { outcome } = await readingWaiter();
    expect(outcome.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
  });

  it('keeps waiting while the cluster has no leader', async () => {
    const hasLeader = (): boolean => world.clock.now() > 12_000;
    node.refuse = ({ kind }) => (kind === 'walk' && !hasLeader() ? 'ERR_NO_LEADER' : null);
    const { held, outcome } = await readingWaiter();
    await world.clock.advance(11_000);
    expect(outcome.of()).toBe('pending');
    await world.clock.advance(2000);
    expect(held().isLost).toBe(false);
  });

  it('stops waiting when the client is closed', async () => {
    await waiter();
    const { client, outcome } = await waiter();
    await client.close();
    await settle();
    expect(outcome.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
    expect(cluster.paths('/l').length).toBe(1);
  });

  it('keeps waiting after missed events were compacted', async () => {
    const first = await waiter();
    const second = await waiter();
    await missed(() => undefined);
    await first.held().release();
    await settle();
    expect(second.held().isLost).toBe(false);
  });
});

describe('an abandoned wait for a lock', () => {
  it('leaves no file and no lease', async () => {
    const first = await waiter();
    const abort = new AbortController();
    const second = await waiter({ signal: abort.signal });
    expect(cluster.paths('/l').length).toBe(2);
    abort.abort();
    await settle();
    expect(second.outcome.of()).toMatchObject({ code: 'ERR_CANCELLED' });
    expect(cluster.paths('/l')).toEqual([first.held().path]);
    expect(world.of('revoke')).toHaveLength(1);
  });

  it('times out promptly even if no node responds', async () => {
    await waiter();
    const { outcome } = await waiter({ timeoutMs: 1000 });
    node.die();
    await world.clock.advance(1000);
    expect(outcome.of()).toBe('pending');
    await world.clock.advance(500);
    expect(outcome.of()).toMatchObject({ code: 'ERR_TIMEOUT' });
  });

  it('fails when its file is deleted', async () => {
    await waiter();
    const second = await waiter();
    cluster.delete(cluster.paths('/l')[1] ?? '');
    await settle();
    expect(second.outcome.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
  });

  it('fails when its lease is revoked', async () => {
    await waiter();
    const { client, outcome } = await waiter();
    await client.revoke(cluster.state.files.get(cluster.paths('/l')[1]).lease);
    await settle();
    expect(outcome.of()).toMatchObject({ code: 'ERR_LOCK_LOST' });
    expect(cluster.paths('/l').length).toBe(1);
  });
});

describe('a lock holder', () => {
  it('loses the lock with its lease', async () => {
    const { held } = await waiter();
    await held().lease.release();
    expect(held().lost.aborted).toBe(true);
    expect(held().lost.reason).toMatchObject({ code: 'ERR_LOCK_LOST' });
  });

  it('detects a lost lock from the clock before any timer fires', async () => {
    const { held } = await waiter();
    world.clock.jump(10_000);
    expect(held().isLost).toBe(true);
    expect(held().lost.aborted).toBe(true);
  });

  it('loses the lock when another client deletes its file', async () => {
    const { held } = await waiter();
    cluster.delete(held().path);
    await settle();
    expect(held().lost.reason).toMatchObject({
      code: 'ERR_LOCK_LOST',
      message: `The lock or leadership "${held().path}" is lost: its file was deleted`,
    });
  });

  it('releases its lease and the attached files when it loses the lock', async () => {
    const { client, held } = await waiter();
    const { lease, path } = held();
    await client.set('/service/a', 'here', { lease });
    cluster.delete(path);
    await settle();
    expect(cluster.textAt('/service/a')).toBe(null);
    expect(lease.isLost).toBe(true);
    await held().release();
  });

  it('detects a deletion whose event was compacted', async () => {
    const { held } = await waiter();
    await missed(() => cluster.delete(held().path));
    expect(held().isLost).toBe(true);
  });

  it('detects a deletion even if the first read of its file fails', async () => {
    const { client, held } = await waiter();
    node.refuse = ({ kind }) => (kind === 'get' ? 'ERR_NO_LEADER' : null);
    await missed(() => cluster.delete(held().path));
    // Meanwhile another request shows the client a later revision.
    await client.nop();
    await world.clock.advance(6000);
    expect(held().isLost).toBe(false);
    node.refuse = () => null;
    await world.clock.advance(2000);
    expect(held().isLost).toBe(true);
  });

  it('keeps the lock after a compaction if its file still exists', async () => {
    const { held } = await waiter();
    await missed(() => undefined);
    expect(world.of('get')).toHaveLength(1);
    expect(held().isLost).toBe(false);
  });

  it('has a guard that fails once the lock is lost', async () => {
    const { client, held } = await waiter();
    const { guard } = held();
    expect(await client.transact({ compares: [guard] })).toMatchObject({ succeeded: true });
    cluster.delete(held().path);
    cluster.set(held().path, 'another holder, same name');
    expect(await client.transact({ compares: [guard] })).toMatchObject({ succeeded: false });
  });

  it('does not delete a different file at the same path on release', async () => {
    const { held } = await waiter();
    cluster.delete(held().path);
    cluster.set(held().path, 'by hand');
    await held().release();
    expect(cluster.paths('/l')).toEqual([held().path]);
  });

  it('can release twice without aborting the `lost` signal', async () => {
    const { held } = await waiter();
    await Promise.all([held().release(), held().release()]);
    await held().release();
    expect(held().lost.aborted).toBe(false);
    expect(world.of('revoke')).toHaveLength(1);
    expect(cluster.paths('/l')).toEqual([]);
  });

  it('does not revoke a lease supplied by the caller', async () => {
    const client = world.client();
    const lease = await client.grant(5000);
    const held = await client.lock('/l', { lease });
    await held.release();
    expect(world.of('revoke')).toEqual([]);
    expect(lease.isLost).toBe(false);
    expect(cluster.paths('/l')).toEqual([]);
  });
});

describe('tryLock', () => {
  it('acquires a free lock', async () => {
    expect((await world.client().tryLock('/l'))?.token).toBe(1);
  });

  it('returns null for a held lock without writing anything', async () => {
    await waiter();
    const { revision } = cluster;
    expect(await world.client().tryLock('/l')).toBeNull();
    expect(cluster.revision).toBe(revision);
  });

  it('yields to a client that joined between its read and its write', async () => {
    whenNext('enqueue', () => setEntry('/l/0000000000000000', grantLease()));
    expect(await world.client().tryLock('/l')).toBeNull();
    expect(cluster.paths('/l')).toEqual(['/l/0000000000000000']);
  });
});

describe('a long queue', () => {
  /** Entries of other clients, `gap` revisions apart. */
  function fill(count: number, gap = 1): string[] {
    let lease = 0;
    return Array.from({ length: count }, (_, n) => {
      if (n % 500 === 0) lease = grantLease();
      for (let i = 1; i < gap; i++) cluster.nop();
      const path = `/l/${String(cluster.revision + 1).padStart(16, '0')}`;
      setEntry(path, lease);
      return path;
    });
  }

  it.each([
    [2500, 1, 0],
    [999, 1, 0],
    [40, 37, 0],
    [300, 1, 2000],
  ])(
    'of %i entries, %i revisions apart, followed by %i other writes, costs a new waiter only a few reads',
    async (...shape) => {
      const [count, gap, writes] = shape;
      const paths = fill(count, gap);
      for (let i = 0; i < writes; i++) cluster.nop();
      await waiter();
      await settle();
      expect(world.of('watch').at(-2)?.glob).toBe(paths.at(-1));
      const read = world.of('walk').reduce((sum, { limit }) => sum + limit, 0);
      expect(read).toBeLessThanOrEqual(200);
      expect(world.of('walk').every(({ offset }) => offset === 0)).toBe(true);
    },
  );

  it('keeps a waiter blocked until all earlier entries are deleted, when they are deleted in reverse order', async () => {
    const paths = fill(25, 3);
    const { outcome, held } = await waiter();
    for (const path of paths.reverse()) {
      expect(outcome.of()).toBe('pending');
      expect(world.of('watch').findLast(({ glob }) => paths.includes(glob))?.glob).toBe(path);
      cluster.delete(path);
      await settle();
    }
    expect(held().isLost).toBe(false);
  });

  it('is joined by at most 64 lock() calls of one client at a time, in call order @slow', async () => {
    // Without a session, each call grants its lease separately.
    const client = world.client({ sessionLengthMs: null });
    await client.nop();
    const held: (() => void)[] = [];
    const grant = client.grant.bind(client);
    let open = 0;
    let mostOpen = 0;
    client.grant = async (...args) => {
      mostOpen = Math.max(mostOpen, ++open);
      await new Promise<void>((resolve) => held.push(resolve));
      open--;
      return grant(...args);
    };
    const abort = new AbortController();
    const calls = Array.from({ length: 200 }, (_, i) =>
      outcomeOf(client.lock('/l', { body: `${i}`, ...(i === 150 && { signal: abort.signal }) })),
    );
    abort.abort();
    await settle();
    expect(calls[150]?.of()).toMatchObject({ code: 'ERR_CANCELLED' });
    while (held.length > 0) {
      for (const resolve of held.splice(0)) resolve();
      await settle();
    }
    expect(mostOpen).toBe(64);
    const order = cluster.paths('/l').map((path) => Number(cluster.textAt(path)));
    expect(order).toEqual([...calls.keys()].filter((i) => i !== 150));
  });

  it('ignores unrelated files that fill the first page', async () => {
    for (let i = 0; i < 30; i++) cluster.set(`/l/0.${i}`);
    const first = await waiter();
    const second = await waiter();
    expect(second.outcome.of()).toBe('pending');
    expect(await world.client().tryLock('/l')).toBe(null);
    expect((await world.client().leader('/l'))?.token).toBe(first.held().token);
    await first.held().release();
    await settle();
    expect(second.held().isLost).toBe(false);
  });
});
