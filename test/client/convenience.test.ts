// The convenience API: write conditions, body decoding, timeouts, events and disposal.
import { describe, expect, it, vi } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { del, put } from '../../src/client/index.ts';
import { until } from '../support/until.ts';
import { codeOf, opened, outcomeOf, World } from './world.ts';

describe('a write', () => {
  it('is unconditional by default', async () => {
    const client = new World().client();
    await client.set('/a', 'one');
    await client.set('/a', 'two', {});
    expect((await client.get('/a'))?.text()).toBe('two');
    await client.delete('/a');
    expect(await client.get('/a')).toBeNull();
  });

  it('honours ifAbsent and ifRevision', async () => {
    const client = new World().client();
    const first = await client.set('/a', 'one', { ifAbsent: true });
    expect(await codeOf(client.set('/a', 'two', { ifAbsent: true }))).toBe('ERR_REV_MISMATCH');
    expect(await codeOf(client.set('/a', 'two', { ifRevision: 0 }))).toBe('ERR_REV_MISMATCH');
    const second = await client.set('/a', 'two', { ifRevision: first });
    expect(await codeOf(client.set('/a', 'three', { ifRevision: first }))).toBe('ERR_REV_MISMATCH');
    // Unlike unchangedSince, ifRevision requires an exact match.
    const later = { ifRevision: second + 1 };
    expect(await codeOf(client.set('/a', 'three', later))).toBe('ERR_REV_MISMATCH');
    expect(await codeOf(client.delete('/a', { ifRevision: first }))).toBe('ERR_REV_MISMATCH');
    await client.delete('/a', { ifRevision: second });
    expect(await codeOf(client.set('/a', 'three', { ifRevision: second }))).toBe(
      'ERR_REV_MISMATCH',
    );
    expect(put('/a', '', { ifAbsent: true }).rev).toBe(0);
  });

  it('with an undefined, conflicting or misspelt condition is rejected and writes nothing', async () => {
    const world = new World();
    const client = world.client();
    const none = undefined as unknown as number;
    await expect(client.set('/a', 'x', { guard: none })).rejects.toThrow(
      /guard must be lock.guard/,
    );
    await expect(client.set('/a', 'x', { ifRevision: none })).rejects.toThrow(/ifRevision must be/);
    await expect(client.delete('/a', null as never)).rejects.toThrow(TypeError);
    const both = { ifAbsent: true, ifRevision: 7 };
    const newest = { ifRevision: 7 } as object;
    await expect(client.set('/a', 'x', both)).rejects.toThrow(/"ifAbsent", "ifRevision"/);
    const misspelt = { ifabsent: true } as object;
    await expect(client.set('/a', 'x', misspelt)).rejects.toThrow(
      'no option "ifabsent"; did you mean "ifAbsent"?',
    );
    for (const operation of [() => put('/a', 'x', newest), () => del('/a', newest)]) {
      expect(operation).toThrow(`when.changed("/a", '=', revision)`);
    }
    expect(world.cluster.events).toEqual([]);
  });
});

describe('a read result', () => {
  it('decodes its body as text, JSON and a Buffer, whichever client method returned it', async () => {
    const client = new World().client();
    const revision = await client.set('/a', '\uFEFF{"colour":"blau, größer"}');
    const [file] = await client.walk('/**').toArray();
    const event = await client.wait('/a', revision);
    const followed = (await client.follow('/a').next()).value?.get('/a');
    for (const result of [await client.get('/a'), file, event, followed]) {
      expect(result?.json()).toEqual({ colour: 'blau, größer' });
      expect(result?.text()).toBe('{"colour":"blau, größer"}');
      expect(result?.buffer().toString('latin1')).toContain('colour');
      expect(result?.body.constructor).toBe(Uint8Array);
    }
    await client.set('/a', 'blue');
    expect(() => file?.json()).not.toThrow();
    const text = await client.get('/a');
    expect(() => text?.json()).toThrow(/^The body is not valid JSON: /);
  });

  it('of a listing can be collected into an array', async () => {
    const client = new World().client();
    for (const name of ['b', 'a']) await client.set(`/d/${name}`, '');
    expect(await client.list('/d').toArray()).toEqual(['a', 'b']);
  });
});

describe('the timeoutMs option', () => {
  it('makes wait(), lock() and campaign() time out', async () => {
    const world = new World();
    const client = world.client();
    const held = await client.lock('/lock');
    const bounds = { timeoutMs: 300 };
    const waits = [
      client.wait('/none', 1, bounds),
      client.lock('/lock', bounds),
      client.campaign('/lock', 'me', bounds),
    ].map(outcomeOf);
    await world.clock.advance(299);
    expect(waits.map((wait) => wait.of())).toEqual(['pending', 'pending', 'pending']);
    await world.clock.advance(5);
    await world.settle();
    for (const wait of waits) expect(wait.of()).toMatchObject({ code: 'ERR_TIMEOUT' });
    await held.release();
  });
});

describe('a client', () => {
  it('emits disconnected and connected events', async () => {
    const { client, here, there, world } = await opened(2);
    const listener = vi.fn();
    client.on('connected', (address) => listener('connected', address));
    client.on('disconnected', (error) => listener('disconnected', error instanceof ClusterError));
    const quiet = vi.fn();
    client.on('connected', quiet).off('connected', quiet);
    here.die();
    await world.settle();
    await client.set('/a', '');
    await world.clock.advance(1);
    expect(listener.mock.calls).toEqual([
      ['disconnected', true],
      ['connected', there.address],
    ]);
    expect(quiet).not.toHaveBeenCalled();
    expect(() => client.on('lost' as 'connected', quiet)).toThrow(/"connected" and "disconnected"/);
    expect(() => client.on('connected', undefined as never)).toThrow(TypeError);
  });

  it('rejects a read of a path without a leading slash', async () => {
    const client = new World().client();
    for (const read of [client.get, client.stat])
      await expect(read('config')).rejects.toMatchObject({ code: 'ERR_BAD_PATH' });
    expect(await client.get('/config')).toBeNull();
  });

  it('ends follow() without an error when it is closed', async () => {
    const client = new World().client();
    await client.set('/a', '');
    const sizes: number[] = [];
    const following = (async () => {
      for await (const files of client.follow('/*')) sizes.push(files.size);
    })();
    await until(() => sizes.length === 1);
    await client.close();
    await following;
    expect(sizes).toEqual([1]);
  });

  it('is closed and releases its locks at the end of an await using block', async () => {
    const world = new World();
    const other = world.client();
    {
      await using client = world.client();
      await using _lock = await client.lock('/lock');
      expect(await other.tryLock('/lock')).toBeNull();
    }
    await using lock = await other.tryLock('/lock');
    expect(lock).not.toBeNull();
  });
});
