// Locks that use the `enqueue` command: what they cost, and what they leave behind.
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Client, ClientOptions, Lock } from '../../../src/client/index.ts';
import { outcomeOf, World } from '../world.ts';

let world: World;
beforeEach(() => {
  world = new World(2);
});

/** Connects a client and opens its session. */
async function connect(options: Partial<ClientOptions> = {}): Promise<Client> {
  const client = world.client(options);
  await client.set('/else', '');
  return client;
}

async function listRequests(work: () => Promise<unknown>): Promise<string[]> {
  for (const node of world.nodes) node.requests.length = 0;
  await work();
  await world.settle();
  return world.nodes.flatMap(({ requests }) => requests.map(({ kind }) => kind));
}

const entries = () => world.cluster.paths('/l');
const countLockLeases = () =>
  [...world.cluster.state.leases.entries()].filter(([, { session }]) => session === null).length;

async function expectNothingLeft(): Promise<void> {
  await world.clock.runUntil(() => entries().length === 0, 3000);
  expect([entries(), countLockLeases()]).toEqual([[], 0]);
}

describe('a lock', () => {
  it('takes one write to acquire, one to release, and no watch if it is brief', async () => {
    const client = (await connect()).namespace('/l');
    const kinds = await listRequests(() =>
      client.withLock('/a', ({ path }) => expect(entries()).toEqual([`/l${path}`])),
    );
    expect(kinds).toEqual(['enqueue', 'revoke', 'get']);
    await expectNothingLeft();
  });

  it('creates no abort signal and no error unless its holder asks for them', async () => {
    const client = await connect();
    const abort = vi.spyOn(AbortController.prototype, 'abort');
    const listen = vi.spyOn(AbortSignal.prototype, 'addEventListener');
    onTestFinished(() => vi.restoreAllMocks());
    const lock = await client.lock('/l');
    await lock.release();
    expect([abort.mock.calls, listen.mock.calls]).toEqual([[], []]);
    expect(lock.lease.lost.reason).toMatchObject({ code: 'ERR_NO_LEASE' });
    expect(lock.lost.aborted).toBe(false);
  });

  it('waits without a read, and verifies with one that it is first', async () => {
    const client = await connect();
    const holder = await client.lock('/l');
    const leaving = new AbortController();
    const middle = outcomeOf(client.lock('/l', { signal: leaving.signal }));
    let last = middle;
    const kinds = await listRequests(async () => {
      last = outcomeOf(client.lock('/l'));
    });
    expect(kinds).not.toContain('walk');
    leaving.abort();
    await world.settle();
    expect([middle.of(), last.of()]).toMatchObject([{ code: 'ERR_CANCELLED' }, 'pending']);
    expect((await listRequests(holder.release)).filter((kind) => kind === 'walk')).toHaveLength(1);
    expect((last.of() as Lock).token).toBeGreaterThan(holder.token);
  });

  it('is not acquired by tryLock if another client joins between its read and its write', async () => {
    const client = await connect();
    const other = '/l/0000000000000001';
    for (const node of world.nodes) {
      node.fate = ({ kind }) => {
        if (kind === 'enqueue') world.cluster.set(other);
        return 'answer';
      };
    }
    expect([await client.tryLock('/l'), entries()]).toEqual([null, [other]]);
  });

  it('searches for its predecessor if an unrelated file hides it', async () => {
    const client = await connect();
    const holder = await client.lock('/l');
    await client.set(`${holder.path}.notes`, '');
    expect(await world.outcomeAfter(100, client.lock('/l'))).toBe('pending');
  });

  it.each([true, false])(
    'deletes a file that was moved off its lease (noticed: %s)',
    async (is) => {
      const client = await connect();
      const { path, release } = await client.lock('/l');
      await world.settle();
      const moved = client.set(path, 'no lease');
      if (is) await moved.then(() => world.settle());
      await release();
      await expectNothingLeft();
    },
  );

  it('deletes a file that was moved off its lease before the watch started', async () => {
    const client = await connect();
    const { path, release } = await client.lock('/l');
    await client.set(path, 'no lease');
    await release();
    expect([entries(), world.of('watch')]).toEqual([[], []]);
  });

  it('is lost if its file was deleted before the watch started', async () => {
    const client = await connect();
    const lock = await client.lock('/l');
    await client.delete(lock.path);
    await world.settle();
    expect(lock.isLost).toBe(true);
  });

  it('is not reported as released before a file that was just moved off its lease is deleted', async () => {
    const client = await connect();
    const { path, release } = await client.lock('/l');
    await world.settle();
    world.fates('transact', 'noLeader');
    void client.set(path, 'no lease');
    expect(await world.outcomeAfter(3000, release().then(entries))).toEqual([]);
  });

  it.each([
    ['without sessions', { sessionLengthMs: null }],
    ['if its lease is longer than a session', { sessionLengthMs: 5000 }],
  ])('grants its lease separately %s', async (_, options) => {
    const client = await connect(options);
    const kinds = await listRequests(() => client.lock('/l'));
    expect(kinds.slice(0, 2)).toEqual(['grant', 'create']);
  });
});

describe('an enqueue request with an unknown outcome', () => {
  it.each(['cutAfter', 'cutBefore', 'unknownDone', 'unknownUndone', 'twice'] as const)(
    'creates one entry after the fault %s',
    async (fate) => {
      const client = await connect();
      world.fates('enqueue', fate);
      const { path } = (await world.outcomeAfter(1000, client.lock('/l'))) as Lock;
      expect([entries(), countLockLeases()]).toEqual([[path], 1]);
    },
  );

  it.each(['mute', 'muteLater'] as const)('leaves no entry after a timeout (%s)', async (fate) => {
    const client = await connect({ requestTimeoutMs: 500 });
    world.fates('enqueue', fate, fate);
    const outcome = await world.outcomeAfter(600, client.lock('/l'));
    expect(outcome).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
    world.cluster.applyDeferred();
    expect(entries()).toHaveLength(1);
    await expectNothingLeft();
  });

  it('is cancelled promptly, and its entry is removed when the response arrives', async () => {
    const client = await connect();
    world.fates('enqueue', 'slow');
    const outcome = await world.outcomeAfter(400, client.lock('/l', { timeoutMs: 100 }));
    expect([outcome, entries().length]).toMatchObject([{ code: 'ERR_TIMEOUT' }, 1]);
    for (const node of world.nodes) node.sendDelayedResponses();
    await expectNothingLeft();
  });

  it('leaves no entry if the client is closed before the response', async () => {
    const client = await connect();
    const outcome = outcomeOf(client.lock('/l'));
    await client.close();
    expect([outcome.of(), world.of('enqueue').length]).toMatchObject([{ code: 'ERR_STOPPED' }, 1]);
    await expectNothingLeft();
  });

  it('is not retried for ever if the node rejects it permanently', async () => {
    const client = await connect({ requestTimeoutMs: 500 });
    world.fates('enqueue', 'cutBefore');
    for (const node of world.nodes)
      node.refuse = ({ kind }) => (kind === 'enqueue' ? 'ERR_QUOTA_EXCEEDED' : null);
    await world.outcomeAfter(3000, client.lock('/l'));
    expect(await listRequests(() => world.clock.advance(5000))).not.toContain('enqueue');
  });
});
