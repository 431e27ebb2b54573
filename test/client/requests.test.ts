import { describe, expect, it } from 'vitest';
import { decodeUtf8, limits, utf8 } from '../../src/base/index.ts';
import { begin, codeOf, opened, outcomeOf, settle, World } from './world.ts';

const all = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const collected: T[] = [];
  for await (const item of items) collected.push(item);
  return collected;
};

describe('a client of one node', () => {
  it('writes, reads and deletes, and returns the revisions', async () => {
    const { client } = begin();
    expect(await client.set('/a', 'one', { ifAbsent: true })).toBe(1);
    const bytes = Uint8Array.of(0, 255, 10);
    expect(await client.set('/a', bytes, { ifRevision: 1 })).toBe(2);
    expect(await client.get('/a')).toMatchObject({ body: bytes, revision: 2 });
    expect(decodeUtf8((await client.get('/a', { revision: 1 }))?.body ?? utf8('none'))).toBe('one');
    expect(await client.delete('/a', { ifRevision: 2 })).toBe(3);
    expect(await client.get('/a')).toBe(null);
    expect(await client.nop()).toBe(4);
    expect(await client.revision()).toBe(4);
  });

  it('distinguishes a file, a directory and a missing path', async () => {
    const { client, world } = begin();
    world.cluster.set('/d/a', 'body');
    expect(await client.stat('/d/a')).toMatchObject({ kind: 'file', revision: 1, size: 4 });
    expect(await client.stat('/d')).toEqual({ kind: 'directory', count: 1 });
    expect(await client.stat('/x')).toBe(null);
    expect(await codeOf(client.get('/d'))).toBe('ERR_IS_DIRECTORY');
  });

  it('returns the node id and the cluster members', async () => {
    const { client, node } = begin(2);
    expect(await client.self()).toBe(node.id);
    expect((await client.admin.status()).nodeId).toBe(node.id);
    expect([...(await client.admin.members()).membership.addresses.values()]).toEqual([
      'n1:1',
      'n2:1',
    ]);
  });

  it('throws the error that the node returned', async () => {
    const { client } = begin();
    await client.set('/a', '', { ifAbsent: true });
    expect(await codeOf(client.set('/a', '', { ifAbsent: true }))).toBe('ERR_REV_MISMATCH');
    expect(await codeOf(client.set('/a/b', '', { ifAbsent: true }))).toBe('ERR_NOT_DIRECTORY');
    expect(await codeOf(client.set('a b', '', { ifAbsent: true }))).toBe('ERR_BAD_PATH');
    expect(await codeOf(all(client.walk('[')))).toBe('ERR_BAD_GLOB');
    expect(await codeOf(all(client.list('/none')))).toBe('ERR_NO_ENTRY');
  });

  it('lists and walks page by page, all as of the revision of the first page', async () => {
    const world = new World();
    const [node] = world.nodes;
    for (let i = 0; i < 2500; i++) world.cluster.set(`/d/f${String(i).padStart(4, '0')}`, `${i}`);
    const client = world.client();
    const names: string[] = [];
    for await (const name of client.list('/d')) {
      if (names.length === 0) world.cluster.set('/d/a-late', '');
      names.push(name);
    }
    expect(names.length).toBe(2500);
    expect(names.at(-1)).toBe('f2499');
    expect(node.count('list')).toBe(3);
    const walked = await all(client.walk('/d/f*', { revision: 2500 }));
    expect(walked.length).toBe(2500);
    expect(walked[7]).toMatchObject({ path: '/d/f0007', body: utf8('7'), revision: 8 });
  });

  it('batches the requests of one event loop iteration into one message', async () => {
    const { client, node, world } = await opened(1, { sessionLengthMs: null });
    let messages = 0;
    for (const session of node.sessions ?? []) {
      const received = session.received.bind(session);
      session.received = (bytes) => {
        messages += 1;
        received(bytes);
      };
    }
    await Promise.all(Array.from({ length: 100 }, () => client.nop()));
    expect(messages).toBe(1);
    expect(world.cluster.revision).toBe(100);
  });

  it('queues requests beyond the connection limit until there is capacity @slow', async () => {
    const { client, node } = await opened();
    const waiting = Array.from({ length: 5000 }, () => client.get('/a'));
    await settle();
    await Promise.all(waiting);
    expect(node.count('get')).toBe(5000);
  });

  it('sends a queued request when earlier ones are cancelled @slow', async () => {
    const { client, node } = await opened();
    node.mute = ({ kind }) => kind === 'get';
    const abort = new AbortController();
    const { signal } = abort;
    const max = limits.requestsPerConnectionMax;
    const given = Array.from({ length: max + 1 }, () => codeOf(client.get('/a', { signal })));
    const held = outcomeOf(client.revision());
    await settle();
    expect(held.of()).toBe('pending');
    abort.abort();
    expect(new Set(await Promise.all(given))).toEqual(new Set(['ERR_CANCELLED']));
    await settle();
    expect(held.of()).toBe(0);
    // The last read was cancelled while it was still queued.
    expect(node.count('get')).toBe(max);
  });

  it('rejects requests when its queue is full, without starving the event loop @slow', async () => {
    const { client, world } = begin(0);
    for (let i = 0; i < limits.proposalsMax; i++) client.get('/a').catch(() => undefined);
    const late = outcomeOf(client.get('/a'));
    // An observer retries after every rejection.
    const leader = outcomeOf(client.observe('/e').next());
    await world.clock.advance(100);
    expect(late.of()).toMatchObject({ code: 'ERR_OVERLOADED', effect: 'none' });
    expect(leader.of()).toBe('pending');
  });

  it('rejects invalid arguments before sending anything', async () => {
    const { client, node, world } = begin();
    expect(() => world.client({ addresses: [] })).toThrow(RangeError);
    expect(() => world.client({ requestTimeoutMs: 0 })).toThrow(RangeError);
    expect(() => world.client({ connectTimeoutMs: true as never })).toThrow(RangeError);
    await expect(client.set('/a', '', { ifRevision: 1.5 })).rejects.toThrow(RangeError);
    await expect(client.get('/a', { revision: Number.NaN })).rejects.toThrow(RangeError);
    await expect(client.get(7 as never)).rejects.toThrow(TypeError);
    await expect(client.set('/a', 7 as never, { ifAbsent: true })).rejects.toThrow(TypeError);
    expect(() => client.watch('/**', { from: 0.5 })).toThrow(RangeError);
    expect(await codeOf(client.set('/a', new Uint8Array(5_000_000), { ifAbsent: true }))).toBe(
      'ERR_TOO_LARGE',
    );
    expect(() => world.client({ secret: 'a'.repeat(6000) })).not.toThrow();
    const long = `/${'a'.repeat(9_000_000)}`;
    for (const ask of [client.get(long), client.delete(long), client.wait(long, 1)]) {
      expect(await codeOf(ask)).toBe('ERR_TOO_LARGE');
    }
    await expect(client.admin.leftOf([-1], false)).rejects.toThrow(TypeError);
    await expect(client.admin.leftOf(['7' as never], false)).rejects.toThrow(TypeError);
    await expect(client.admin.relay(7 as never)).rejects.toThrow(TypeError);
    await settle();
    expect(node.hellos).toBe(0);
  });

  it('never returns a revision lower than one that it has already seen', async () => {
    const { client, node } = begin();
    expect(await client.set('/a', '', { ifAbsent: true })).toBe(1);
    expect(await client.set('/a', '')).toBe(2);
    node.appliedThrough = 1;
    expect(await client.revision()).toBe(2);
    expect(client.floor).toBe(2);
  });
});

describe('pending requests', () => {
  it('time out with no effect for a read, and an unknown effect for a write', async () => {
    const { client, node, world } = await opened(1, { requestTimeoutMs: 400 });
    node.mute = ({ kind }) => kind === 'get' || kind === 'set';
    const read = outcomeOf(client.get('/a'));
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await world.clock.advance(399);
    expect(read.of()).toBe('pending');
    await world.clock.advance(2);
    expect(read.of()).toMatchObject({ code: 'ERR_TIMEOUT', effect: 'none' });
    expect(write.of()).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN', effect: 'unknown' });
  });

  it('use the timeout of the call if one is given', async () => {
    const { client, node, world } = begin();
    node.mute = ({ kind }) => kind === 'get';
    const read = await world.outcomeAfter(101, client.get('/a', { timeoutMs: 100 }));
    expect(read).toMatchObject({ code: 'ERR_TIMEOUT' });
  });

  it('are cancelled by their signal, even before they are sent', async () => {
    const { client, node } = begin();
    const early = AbortSignal.abort();
    expect(await codeOf(client.get('/a', { signal: early }))).toBe('ERR_CANCELLED');
    expect(node.hellos).toBe(0);
    const abort = new AbortController();
    const waiting = codeOf(client.wait('/never', 1, { signal: abort.signal }));
    await settle();
    expect(node.count('watch')).toBe(1);
    abort.abort();
    expect(await waiting).toBe('ERR_CANCELLED');
    await settle();
    expect(node.count('cancel')).toBe(1);
  });

  it('fail when the client is closed, as do later requests', async () => {
    const { client, node, world } = await opened();
    node.mute = () => true;
    const pending = [client.get('/a'), client.wait('/a', 9)].map(codeOf);
    await settle();
    await client.close();
    await client.close();
    // A closed client fails its pending requests and rejects new ones.
    expect(await Promise.all(pending)).toEqual(['ERR_STOPPED', 'ERR_STOPPED']);
    expect(await codeOf(client.revision())).toBe('ERR_STOPPED');
    expect(node.sessions.size).toBe(0);
    await world.clock.advance(60_000);
    expect(world.clock.timers).toBe(0);
  });

  it('name the unreachable address when they time out', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.mood = 'down';
    const client = world.client({ requestTimeoutMs: 3000 });
    expect(await world.outcomeAfter(3001, client.set('/a', 'x', { ifAbsent: true }))).toMatchObject(
      {
        code: 'ERR_UNREACHABLE',
        effect: 'none',
        message: 'Cannot set "/a": Cannot reach n1:1: connection refused',
      },
    );
    // The client retried with increasing backoff.
    expect(world.dialled.length).toBeGreaterThan(4);
    expect(world.dialled.length).toBeLessThan(20);
  });

  it('succeed if the node starts late', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.mood = 'down';
    const client = world.client();
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await world.clock.advance(2000);
    node.mood = 'up';
    await world.clock.advance(1000);
    expect(write.of()).toBe(1);
  });

  it.each([
    ['ERR_OVERLOADED', { code: 'ERR_OVERLOADED' }],
    ['ERR_NO_LEADER', { code: 'ERR_NO_LEADER' }],
    ['ERR_PROPOSAL_OVERWRITTEN', { code: 'ERR_PROPOSAL_OVERWRITTEN' }],
  ] as const)('are retried after %s, which has no effect', async (_, refusal) => {
    const world = new World();
    const [node] = world.nodes;
    let refusals = 3;
    node.refuse = ({ kind }) => (kind === 'set' && refusals-- > 0 ? refusal : null);
    const client = world.client();
    expect(await world.outcomeAfter(3000, client.set('/a', 'x', { ifAbsent: true }))).toBe(1);
    expect(node.count('set')).toBe(4);
  });

  it('fail with the last rejection when they time out', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.refuse = () => 'ERR_OVERLOADED';
    const write = await world.outcomeAfter(6000, world.client().set('/a', 'x', { ifAbsent: true }));
    expect(write).toMatchObject({ code: 'ERR_OVERLOADED', effect: 'none' });
  });

  it('are not retried if another slow attempt would exceed the timeout', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.mute = ({ kind }) => kind === 'set';
    node.refuse = ({ kind }) => (kind === 'set' ? 'ERR_NO_LEADER' : null);
    const client = world.client();
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await world.clock.advance(5000);
    const [request] = node.requests.filter(({ kind }) => kind === 'set') ?? [];
    node.sendError({ tag: request?.tag ?? -1, code: 'ERR_NO_LEADER', detail: 'no quorum' });
    await world.clock.advance(1000);
    expect(write.of()).toMatchObject({ code: 'ERR_NO_LEADER', message: 'no quorum' });
    expect(node.count('set')).toBe(1);
  });

  it('are not retried without a session if the node reports an unknown effect', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.refuse = ({ kind }) =>
      kind === 'set' ? { code: 'ERR_TIMEOUT', effect: 'unknown', detail: 'no quorum' } : null;
    const client = world.client({ sessionLengthMs: null });
    expect(await codeOf(client.set('/a', 'x', { ifAbsent: true }))).toBe('ERR_OUTCOME_UNKNOWN');
    expect(node.count('set')).toBe(1);
  });

  it('are not retried after a rejected membership change', async () => {
    const world = new World();
    const [node] = world.nodes;
    node.refuse = () => ({ code: 'ERR_MEMBERSHIP_REFUSED', detail: 'a change is under way' });
    const client = world.client();
    const change = { kind: 'remove', id: node.id ?? ('' as never) } as const;
    await expect(client.admin.changeMembership(change, null)).rejects.toThrow(
      /^a change is under way$/,
    );
    expect(node.count('change')).toBe(1);
  });
});
