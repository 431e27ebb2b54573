// A write takes effect once however often it is sent, or the caller learns that its outcome is
// unknown.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { scale } from '../support/scale.ts';
import type { Fate } from './fake-node.ts';
import { begin, codeOf, opened, outcomeOf, settle, World } from './world.ts';

describe('a write in a session', () => {
  it('opens the session on first use and gets a request number', async () => {
    const { client, world } = await opened(2);
    await client.get('/a');
    expect(world.of('grant')).toEqual([]);
    await Promise.all([
      client.set('/a', 'x', { ifAbsent: true }),
      client.nop(),
      client.count('/n', 2),
    ]);
    await client.delete('/a');
    expect(world.of('grant')).toMatchObject([{ lengthMs: 30_000, window: 256, session: 0 }]);
    const writes = [...world.of('set'), ...world.of('nop'), ...world.of('count')];
    expect(writes.map(({ seq }) => seq).sort()).toEqual([1, 2, 3]);
    expect(new Set(writes.map(({ session }) => session)).size).toBe(1);
    expect(world.of('delete')).toMatchObject([{ seq: 4, ackedBelow: 4 }]);
  });

  it.each<Fate>(['cutAfter', 'cutBefore', 'cutLater', 'unknownDone', 'unknownUndone', 'twice'])(
    'takes effect once when its first attempt has the fault "%s"',
    async (fate) => {
      const { client, world } = begin(2);
      await client.nop();
      world.fates('count', fate);
      expect(await world.outcomeAfter(2000, client.count('/n', 1))).toMatchObject({ value: 1 });
      const copies = world.of('count');
      expect(new Set(copies.map(({ seq }) => seq)).size).toBe(1);
      expect(copies.length).toBe(fate === 'twice' ? 1 : 2);
      world.cluster.applyDeferred();
      expect(world.cluster.textAt('/n')).toBe('1');
    },
  );

  it('reports a rejection whose first response was lost', async () => {
    const { client, world } = begin(2);
    await client.set('/a', 'x', { ifAbsent: true });
    world.fates('set', 'cutAfter');
    const late = await world.outcomeAfter(1000, client.set('/a', 'y', { ifAbsent: true }));
    expect(late).toMatchObject({ code: 'ERR_REV_MISMATCH', effect: 'none' });
  });

  it('has an unknown outcome if it times out after a node may have accepted it', async () => {
    const { client, world } = begin(2, { requestTimeoutMs: 1000 });
    await client.nop();
    world.fates('set', 'cutLater', ...Array<Fate>(40).fill('noLeader'));
    const write = await world.outcomeAfter(1001, client.set('/a', 'x', { ifAbsent: true }));
    expect(write).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN', effect: 'unknown' });
  });

  it('has no effect if every attempt was rejected until the timeout', async () => {
    const { client, world } = begin(2, { requestTimeoutMs: 1000 });
    await client.nop();
    world.fates('set', ...Array<Fate>(40).fill('noLeader'));
    const write = await world.outcomeAfter(1001, client.set('/a', 'x', { ifAbsent: true }));
    expect(write).toMatchObject({ code: 'ERR_NO_LEADER', effect: 'none' });
  });

  it('never runs after it was abandoned and a later write has run', async () => {
    const { client, world } = begin(2);
    await client.nop();
    world.fates('set', 'muteLater');
    const abort = new AbortController();
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true, signal: abort.signal }));
    await settle();
    abort.abort();
    await settle();
    expect(write.of()).toMatchObject({ code: 'ERR_CANCELLED', effect: 'unknown' });
    await client.nop();
    world.cluster.applyDeferred();
    expect(world.cluster.textAt('/a')).toBe(null);
  });

  it('is not sent if it is cancelled in the queue together with earlier writes', async () => {
    const { client, world } = begin();
    await client.nop();
    world.fates('count', ...Array<Fate>(1000).fill('mute'));
    const abort = new AbortController();
    const counts = Array.from({ length: 300 }, () =>
      outcomeOf(client.count('/n', 1, { signal: abort.signal })),
    );
    await settle();
    abort.abort();
    await settle();
    expect(world.of('count').length).toBe(256);
    const effects = counts.map((count) => (count.of() as ClusterError).effect);
    expect(effects).toEqual([...Array(256).fill('unknown'), ...Array(44).fill('none')]);
  });

  it('has no effect if it is cancelled before it is sent', async () => {
    const world = new World(2);
    for (const node of world.nodes) node.mood = 'down';
    const abort = new AbortController();
    const write = outcomeOf(
      world.client().set('/a', 'x', { ifAbsent: true, signal: abort.signal }),
    );
    await settle();
    abort.abort();
    await settle();
    expect(write.of()).toMatchObject({ code: 'ERR_CANCELLED', effect: 'none' });
  });

  it('is retried in a new session if the old one is lost and the write had no effect', async () => {
    const { client, world } = begin(2);
    await client.nop();
    world.cluster.revokeAllLeases();
    expect(await client.count('/n', 1)).toMatchObject({ value: 1 });
    expect(world.of('count').map(({ seq }) => seq)).toEqual([2, 1]);
    expect(world.of('grant').length).toBe(2);
  });

  it('shares one new session with other writes that discover the loss of the old session, however late they do', async () => {
    const { client, world } = begin();
    await client.nop();
    world.cluster.revokeAllLeases();
    world.fates('count', 'slow');
    const late = outcomeOf(client.count('/n', 1));
    await settle();
    expect(await client.count('/n', 1)).toMatchObject({ value: 1 });
    for (const node of world.nodes) node.sendDelayedResponses();
    await settle();
    expect(late.of()).toMatchObject({ value: 2 });
    expect(world.of('grant').length).toBe(2);
  });

  it('has an unknown outcome and is not retried if the session is lost after an attempt that may have been applied', async () => {
    const { client, world } = begin(2);
    await client.nop();
    for (const node of world.nodes) {
      node.fate = ({ kind }) => {
        if (kind !== 'count' || world.of('count').length > 1) return 'answer';
        queueMicrotask(() => world.cluster.revokeAllLeases());
        return 'cutAfter';
      };
    }
    const counted = await world.outcomeAfter(1000, client.count('/n', 1));
    expect(counted).toMatchObject({ code: 'ERR_SESSION_LOST', effect: 'unknown' });
    expect(world.cluster.textAt('/n')).toBe('1');
    expect(await client.count('/n', 1)).toMatchObject({ value: 2 });
  });

  it('gets a new number after a rejection that the session cached', async () => {
    const world = new World(2);
    const { state } = world.cluster;
    const limits = { ...state.limits, leasesMax: 1 };
    world.cluster.state = { ...state, behaviourVersion: 4, limits };
    const client = world.client();
    const lease = outcomeOf(client.grant(1000));
    await world.clock.advance(500);
    expect(lease.of()).toBe('pending');
    world.cluster.state = { ...world.cluster.state, limits: state.limits };
    await world.clock.advance(2000);
    expect(lease.of()).toMatchObject({ lengthMs: 1000 });
    expect(new Set(world.of('grant').map(({ seq }) => seq)).size).toBe(world.of('grant').length);
  });

  it('waits in order while the session window is full', async () => {
    const { client, world } = begin(2);
    await client.nop();
    world.fates('nop', 'muteLater');
    const first = outcomeOf(client.nop({ timeoutMs: 3000 }));
    const others = Array.from({ length: 400 }, (_, i) => client.createNumbered(`/q/${i}-`, ''));
    await world.clock.advance(100);
    expect(world.of('create').length).toBe(255);
    await world.clock.advance(3000);
    expect(first.of()).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
    const revisions = (await Promise.all(others)).map(({ revision }) => revision);
    expect(revisions).toEqual([...revisions].sort((a, b) => a - b));
  });

  it('has time to try another node if one ignores the request to open the session', async () => {
    const world = new World(2);
    world.fates('grant', 'mute');
    expect(await world.outcomeAfter(2000, world.client({ requestTimeoutMs: 2000 }).nop())).toBe(1);
    expect(world.nodes.map((node) => node.of('grant').length)).toEqual([1, 1]);
  });

  it('reports why no session could be opened when it times out', async () => {
    const world = new World(2);
    world.fates('grant', ...Array<Fate>(60).fill('noLeader'));
    const write = await world.outcomeAfter(
      1001,
      world.client({ requestTimeoutMs: 1000 }).set('/a', 'x', { ifAbsent: true }),
    );
    expect(write).toMatchObject({ code: 'ERR_NO_LEADER', effect: 'none' });
  });

  it('quickly tries another node if opening the session gets no response', async () => {
    const world = new World(2);
    world.fates('grant', 'mute');
    expect(await world.outcomeAfter(2000, world.client().set('/a', 'x', { ifAbsent: true }))).toBe(
      1,
    );
    expect(world.of('grant').length).toBe(2);
  });

  it('is sent without a number if sessions are disabled', async () => {
    const world = new World(2);
    await world.client({ sessionLengthMs: null }).set('/a', 'z');
    expect(world.of('set')).toMatchObject([{ session: 0, seq: 0 }]);
    expect(world.of('grant')).toEqual([]);
    expect(() => world.client({ sessionLengthMs: 10 })).toThrow(RangeError);
    expect(() => world.client({ sessionLengthMs: 0 })).toThrow(RangeError);
  });

  it('keeps its session alive while idle, and revokes it when the client is closed', async () => {
    const { client, world } = begin(2);
    await client.nop();
    await world.clock.advance(61_000);
    expect(world.of('keepAlive').length).toBe(6);
    expect(world.of('keepAlive')[0]).toMatchObject({ renew: true });
    await client.close();
    expect(world.cluster.state.leases.size).toBe(0);
    await world.clock.advance(60_000);
    expect(world.clock.timers).toBe(0);
    expect(await codeOf(client.nop())).toBe('ERR_STOPPED');
  });

  it('drops its session during a longer outage, and then dials rarely', async () => {
    const { client, world } = begin();
    await client.nop();
    for (const node of world.nodes) {
      node.mood = 'down';
      node.cut();
    }
    await world.clock.advance(45_000);
    world.dialled.length = 0;
    await world.clock.advance(60_000);
    expect(world.dialled.length).toBeLessThanOrEqual(12);
    for (const node of world.nodes) node.mood = 'up';
    expect(await world.outcomeAfter(100, client.nop())).toBe(2);
    expect(world.of('nop').at(-1)).toMatchObject({ seq: 1 });
  });

  it.each([
    ['still has', false],
    ['has ended', true],
  ])(
    'never runs after a later write, after a long outage of a cluster that %s the session',
    async (_, isEnded) => {
      const { client, world } = begin(1);
      await client.nop();
      world.fates('set', 'cutLater');
      const abandoned = outcomeOf(client.set('/a', 'earlier'));
      for (const node of world.nodes) node.mood = 'down';
      await world.clock.advance(45_000);
      expect(abandoned.of()).toMatchObject({ effect: 'unknown' });
      if (isEnded) world.cluster.revokeAllLeases();
      for (const node of world.nodes) node.mood = 'up';
      expect(await world.outcomeAfter(100, client.set('/a', 'later'))).toBeTypeOf('number');
      world.cluster.applyDeferred();
      expect(world.cluster.textAt('/a')).toBe('later');
      expect(world.of('grant')).toHaveLength(2);

      const renewalCount = world.of('keepAlive').length;
      await world.clock.advance(15_000);
      expect(world.of('keepAlive').length).toBeGreaterThan(renewalCount);
    },
  );

  it('learns its outcome in a lost session before that is ended', async () => {
    const { client, world } = begin(1);
    await client.nop();
    world.fates('set', 'cutLater', 'cutLater');
    const abandoned = outcomeOf(client.set('/a', 'earlier'));
    const patient = outcomeOf(client.set('/b', 'patient', { timeoutMs: 120_000 }));
    for (const node of world.nodes) node.mood = 'down';
    await world.clock.advance(45_000);
    expect(abandoned.of()).toMatchObject({ effect: 'unknown' });
    const later = outcomeOf(client.set('/a', 'later'));
    for (const node of world.nodes) node.mood = 'up';
    await world.clock.advance(5000);
    world.cluster.applyDeferred();
    expect([patient.of(), later.of()]).toEqual([expect.any(Number), expect.any(Number)]);
    expect(world.cluster.textAt('/a')).toBe('later');
    const [{ lease, session }] = world.of('revoke');
    expect(session).toBe(lease);
  });

  it('delays close() by at most half a second to revoke the session', async () => {
    const { client, world } = begin(2);
    await client.nop();
    world.fates('revoke', 'mute');
    let closed = false;
    const closing = client.close().then(() => {
      closed = true;
    });
    await world.clock.advance(499);
    expect(closed).toBe(false);
    await world.clock.advance(2);
    await closing;
  });

  it('has an unknown outcome if the client is closed before the response', async () => {
    const { client, world } = begin(2);
    await client.nop();
    world.fates('set', 'muteLater');
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await settle();
    await client.close();
    expect(write.of()).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN', effect: 'unknown' });
  });
});

describe('under random faults of requests and responses', () => {
  const bad: Fate[] = [
    'mute',
    'cutAfter',
    'cutBefore',
    'cutLater',
    'muteLater',
    'twice',
    'unknownDone',
    'unknownUndone',
    'noLeader',
    'overloaded',
  ];
  const step = fc.record({
    fate: fc.option(fc.constantFrom(...bad), { nil: 'answer' as const }),
    forget: fc.integer({ min: 0, max: 15 }).map((n) => n === 0),
    late: fc.integer({ min: 0, max: 3 }).map((n) => n === 0),
  });

  const soon = async (world: World, done: () => boolean): Promise<void> => {
    for (let i = 0; i < 1000 && !done(); i++) await world.clock.advance(50);
  };

  it('each write is applied once, not applied, or reported as unknown', async () => {
    const property = fc.property(
      fc.array(step, { maxLength: 40 }),
      fc.integer({ min: 1, max: 6 }),
      async (drawn, concurrency) => {
        const steps = [...drawn];
        const world = new World(3);
        for (const node of world.nodes) {
          node.fate = ({ kind }) => {
            if (kind === 'ping') return 'answer';
            const next = steps.shift();
            if (next?.forget) world.cluster.revokeAllLeases();
            if (next?.late) world.cluster.applyDeferred();
            return next?.fate ?? 'answer';
          };
        }
        const client = world.client({ requestTimeoutMs: 2500 });
        let started = 0;
        const reported: { readonly path: string; readonly outcome: 'done' | 'not' | 'unknown' }[] =
          [];
        const workers = Array.from({ length: concurrency }, async () => {
          while (started < 12) {
            const path = `/n/${started++}`;
            try {
              const { value } = await client.count(path, 1);
              expect(value).toBe(1);
              reported.push({ path, outcome: 'done' });
            } catch (error) {
              if (!(error instanceof ClusterError)) throw error;
              reported.push({ path, outcome: error.effect === 'none' ? 'not' : 'unknown' });
            }
          }
        });
        const all = outcomeOf(Promise.all(workers));
        await soon(world, () => all.of() !== 'pending');
        expect(all.of()).toHaveLength(concurrency);
        const before = new Map(reported.map(({ path }) => [path, world.cluster.textAt(path)]));
        // A later write acknowledges the abandoned numbers, so their delayed attempts can never
        // run.
        steps.length = 0;
        const passed = outcomeOf(client.nop());
        await soon(world, () => passed.of() !== 'pending');
        expect(passed.of()).toBeGreaterThan(0);
        world.cluster.applyDeferred();
        for (const { outcome, path } of reported) {
          const text = world.cluster.textAt(path);
          if (outcome === 'done') expect(text).toBe('1');
          else if (outcome === 'not') expect(text).toBe(null);
          else expect([null, '1']).toContain(text);
          expect(text).toBe(text === null ? null : (before.get(path) ?? '1'));
        }
        await client.close();
      },
    );
    await fc.assert(property, { numRuns: scale(300) });
  });
});
