import { once } from 'node:events';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeName, encodeName } from '../../src/client/connect/index.ts';
import { parsePath } from '../../src/core/paths/index.ts';
import { anyText } from '../support/any-text.ts';
import { collectWarnings } from './warnings.ts';
import { begin, outcomeOf } from './world.ts';

describe('update', () => {
  it('retries after a conflict and keeps the lease', async () => {
    const { client, world } = begin();
    const lease = await client.grant(10_000);
    await client.set('/a', 'x', { lease });
    const seen = [];
    const updating = client.update('/a', async (file) => {
      if (seen.push(file.text()) === 1) await client.set('/a', 'y', { lease });
      return `${file.text()}!`;
    });
    await world.settle();
    const file = await updating;
    expect(seen).toEqual(['x', 'y']);
    expect(file).toMatchObject({ revision: (await client.get('/a')).revision, lease: lease.id });
    expect(world.cluster.textAt('/a')).toBe('y!');
  });

  it('creates, skips an unchanged value, sees a change in place and deletes', async () => {
    const { client, world } = begin();
    const { revision } = await client.update('/a', (file) => file?.text() ?? 'a');
    expect((await client.update('/a', (file) => file.body)).revision).toBe(revision);
    await client.update('/a', ({ body }) => body.fill(98));
    expect(world.cluster.textAt('/a')).toBe('b');
    await expect(client.update('/a', () => undefined)).rejects.toThrow('returned undefined');
    expect(await client.update('/a', () => null)).toBeNull();
    expect(world.cluster.textAt('/a')).toBeNull();
  });
});

it('a listing with a limit requests no more items than it needs', async () => {
  const { client, world } = begin();
  for (let i = 1000; i < 2500; i++) world.cluster.set(`/a/${i}`);
  expect(await client.list('/a', { after: '1001', limit: 2 }).toArray()).toEqual(['1002', '1003']);
  expect(await client.walk('/a/*', { limit: 1200 }).toArray()).toHaveLength(1200);
  expect(world.of('walk').at(-1).limit).toBeLessThanOrEqual(200);
  for (const limit of [0, -1, 1.5, '2'])
    expect(() => client.list('/a', { limit })).toThrow(RangeError);
});

it('stores JSON values, and rejects a value without a JSON form', async () => {
  const { client } = begin();
  await client.setJson('/a', null, { ifAbsent: true });
  expect(await client.getJson('/a')).toBeNull();
  expect(await client.getJson('/b')).toBeUndefined();
  await expect(client.setJson('/a', undefined)).rejects.toThrow('no JSON form');
});

it('treats undefined in place of the options as no options', async () => {
  const { client } = begin();
  await client.set('/a', 'x', undefined);
  expect(await client.get('/a')).not.toBeNull();
  await client.delete('/a', undefined);
  expect(await client.get('/a')).toBeNull();
});

it('encodes any text as one name, reversibly', async () => {
  const texts = fc.oneof(fc.string(), anyText());
  await fc.assert(
    fc.property(texts, (text) => {
      const name = encodeName(text);
      expect(parsePath(`/${name}`)).not.toBeNull();
      expect(name).toMatch(/^[^/]+$/);
      expect(decodeName(name)).toBe(text);
    }),
  );
  expect(encodeName('a b/ë=*')).toBe('a=20b=2F=C3=AB=3D=2A');
  expect(() => encodeName('\ud800')).toThrow('unpaired surrogate');
  for (const name of ['a=', '=G0', '=C3']) expect(() => decodeName(name)).toThrow('Cannot decode');
});

it('follow reports the differences after it reloads compacted changes', async () => {
  const { client, node, world } = begin();
  const { cluster } = world;
  for (const name of ['same', 'changed', 'deleted']) cluster.set(`/a/${name}`, 'old');
  const results = client.follow('/a/*');
  const summary = ({ value }) =>
    value.changes.map(({ file, path, previous }) => [path, previous?.text(), file?.text()]);
  expect(summary(await results.next())).toHaveLength(3);
  const next = results.next();
  await world.settle();
  node.cut();
  cluster.set('/a/changed', 'new');
  cluster.set('/a/created', 'new');
  cluster.delete('/a/deleted');
  cluster.oldest = cluster.revision + 1;
  await world.settle();
  expect(summary(await next)).toEqual([
    ['/a/changed', 'old', 'new'],
    ['/a/created', undefined, 'new'],
    ['/a/deleted', 'old', undefined],
  ]);
  cluster.delete('/a/same');
  expect(summary(await results.next())).toEqual([['/a/same', 'old', undefined]]);
});

describe('close with drain', () => {
  it('lets a chain of requests and a function under a lock finish', async () => {
    const { client, world } = begin();
    const gate = new AbortController();
    const work = client.withLock('/l', async () => {
      await once(gate.signal, 'abort');
      await client.set('/a', 'x');
    });
    const watching = outcomeOf(client.wait('/never', 1));
    await world.settle();
    const closed = outcomeOf(client.close({ drain: true }));
    await world.settle();
    expect(closed.of()).toBe('pending');
    gate.abort();
    await work;
    await client.set('/b', 'y');
    await world.settle();
    expect(closed.of()).toBeUndefined();
    expect(world.cluster.paths('/')).toEqual(['/a', '/b']);
    expect(watching.of()).toMatchObject({ code: 'ERR_STOPPED' });
  });

  it('stops a task of lead, and keeps the leadership until the task has finished', async () => {
    const { client, world } = begin();
    const gate = new AbortController();
    const task = async (signal) => {
      await once(signal, 'abort');
      await once(gate.signal, 'abort');
      await client.set('/saved', 'x');
    };
    const leading = outcomeOf(client.lead('/e', 'old', task));
    await world.settle();
    const candidate = outcomeOf(client.lead('/e', 'second', task));
    const next = outcomeOf(world.client().campaign('/e', 'new'));
    await world.settle();
    const closed = outcomeOf(client.close({ drain: true }));
    await world.settle();
    expect([closed.of(), next.of(), candidate.of()]).toEqual(['pending', 'pending', undefined]);
    gate.abort();
    await world.settle();
    expect([closed.of(), leading.of()]).toEqual([undefined, undefined]);
    expect(next.of()).toMatchObject({ isLost: false });
    expect(world.cluster.textAt('/saved')).toBe('x');
  });

  describe.each([
    ['lead', (client, work) => client.lead('/e', 'me', work)],
    ['withLock', (client, work) => client.withLock('/l', work).catch(() => {})],
  ])('that is awaited under %s', (name, run) => {
    it.each([
      (client) => client.close({ drain: true }),
      async (client) => (await client.drain()) && client.close(),
      // As when a signal handler has already begun to close the client.
      (client) => {
        void client.close({ drain: true });
        return client.close({ drain: true });
      },
    ])('waits for other work, but not for its caller: %#', async (close) => {
      const { client, world } = begin();
      const warnings = collectWarnings();
      const gate = new AbortController();
      void client.withLock('/other', () => once(gate.signal, 'abort'));
      const running = outcomeOf(run(client, () => close(client)));
      await world.settle();
      expect(running.of()).toBe('pending');
      gate.abort();
      await world.settle();
      expect([running.of(), world.cluster.paths('/')]).toEqual([undefined, []]);
      expect(warnings).toEqual([
        expect.stringContaining(
          `${name === 'lead' ? 'the job "/e"' : 'withLock()'}, so the drain does not wait`,
        ),
      ]);
    });
  });

  it('waits for a task of lead that starts the drain without awaiting it', async () => {
    const { client, world } = begin();
    const gate = new AbortController();
    void client.lead('/e', 'me', async () => {
      void client.close({ drain: true });
      await once(gate.signal, 'abort');
      await client.set('/saved', 'x');
    });
    await world.settle();
    gate.abort();
    await world.settle();
    expect(world.cluster.paths('/')).toEqual(['/saved']);
  });

  it('closes after its timeout, with a warning', async () => {
    const { client, world } = begin();
    const warnings = collectWarnings();
    world.fates('get', 'mute');
    const reading = outcomeOf(client.get('/a'));
    expect(
      await world.outcomeAfter(150, client.close({ drain: true, timeoutMs: 100 })),
    ).toBeUndefined();
    expect(reading.of()).toMatchObject({ code: 'ERR_STOPPED' });
    expect(warnings).toEqual([expect.stringContaining('still in progress')]);
  });

  it('ignores the argument of a callback', async () => {
    const { client } = begin();
    await client.close({ ok: true, status: 200 });
    await expect(client.get('/a')).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  });
});

it('drain reports whether the work finished in time', async () => {
  const { client, world } = begin();
  const gate = new AbortController();
  void client.withLock('/l', () => once(gate.signal, 'abort'));
  await world.settle();
  const patient = outcomeOf(client.drain());
  expect(await world.outcomeAfter(150, client.drain({ timeoutMs: 100 }))).toBe(false);
  gate.abort();
  await world.settle();
  expect(patient.of()).toBe(true);
});

describe('an error', () => {
  it.each([
    ['a write', (client) => client.set('/a b', 'x')],
    ['a read', (client) => client.get('/dir')],
    ['a listing', (client) => client.list('/none').toArray()],
    ['a watch', (client) => client.watch('/a b').next()],
    ['a wait', (client) => client.wait('/a b', 1, { timeoutMs: 1000 })],
    ['a lock', (client) => client.withLock('/dir/a', () => {})],
    ['a lease', (client) => client.revoke(99)],
  ])('of %s has the caller in its stack', async (_, call) => {
    const { client, world } = begin();
    world.cluster.set('/dir/a');
    async function theCaller() {
      await call(client);
    }
    const error = await theCaller().catch((thrown) => thrown);
    expect(error.stack).toMatch(/^ClusterError: .*theCaller/s);
  });

  it('has a JSON form with its message and effect', async () => {
    const signal = AbortSignal.abort(new Error('enough'));
    const error = await begin()
      .client.set('/a', 'x', { signal })
      .catch((thrown) => thrown);
    expect(JSON.parse(JSON.stringify(error))).toEqual({
      name: 'ClusterError',
      code: 'ERR_CANCELLED',
      message: 'Cannot set "/a": cancelled',
      effect: 'none',
      retry: 'never',
      cause: { name: 'Error', message: 'enough' },
    });
  });
});
