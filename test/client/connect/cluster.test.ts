// The library against real nodes: what the made-up ones of test/client cannot vouch for.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { textOf, utf8 } from '../../../src/base/index.ts';
import {
  type Client,
  count,
  create,
  del,
  get,
  put,
  when,
} from '../../../src/client/connect/index.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { Town } from '../../server/daemon/support/town.ts';
import { until } from '../../support/until.ts';

const town = new Town();
let nodes: Daemon[] = [];
let client: Client;

beforeAll(async () => {
  nodes = await town.voters(3);
  client = await town.client(...nodes);
});
afterAll(() => town.end());

const bodyOf = async (path: string): Promise<string | null> => {
  const file = await client.get(path);
  return file === null ? null : textOf(file.body);
};

describe('a client of real nodes', () => {
  it('transacts one branch or the other, whole', async () => {
    const first = await client.transact({
      compares: [when.absent('/t/a')],
      ifTrue: [put('/t/a', 'one'), create('/t/seq-', 'x'), count('/t/n', 3), get('/t/a')],
      ifFalse: [get('/t/a')],
    });
    if (!first.succeeded) expect.fail('the file was not there');
    const [wrote, made, counted, read] = first.results;
    expect(made.path).toBe(`/t/seq-${String(made.revision).padStart(16, '0')}`);
    expect(counted).toEqual({ value: 3, revision: wrote.revision + 2 });
    expect(read).toMatchObject({ body: utf8('one'), revision: wrote.revision, lease: 0 });
    expect(first.revision).toBe(counted.revision);
    const second = await client.transact({
      compares: [when.value('/t/a', '=', 'two'), when.changed('/t/a', '=', wrote.revision)],
      ifTrue: [del('/t/a')],
      ifFalse: [get('/t/a'), get('/t/none')],
    });
    if (second.succeeded) expect.fail('the value is another one');
    expect(second.results[0]?.created).toBe(wrote.revision);
    expect(second.results[1]).toBe(null);
    const refused = client.transact({ ifTrue: [put('/t/b', ''), put('/t/a', '', { guard: 0 })] });
    await expect(refused).rejects.toMatchObject({ code: 'ERR_REV_MISMATCH', effect: 'none' });
    expect(await client.get('/t/b')).toBe(null);
  });

  it('creates names that rise, and counts', async () => {
    const made = [await client.create('/q/', 'a'), await client.create('/q/', 'b')];
    const names: string[] = [];
    for await (const { path } of client.walk('/q/*')) names.push(path);
    expect(names).toEqual(made.map(({ path }) => path));
    await Promise.all(Array.from({ length: 20 }, () => client.count('/n', 1)));
    expect(await client.count('/n', -5)).toMatchObject({ value: 15 });
    await expect(client.count('/n', 1, { guard: 0 })).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
  });

  it('gives two processes keys that differ, and rise for each', async () => {
    const other = await town.client(...nodes);
    const [ours, theirs] = [client, other].map((each) => each.keys('rows', { form: 'uuid' }));
    const taken: string[][] = [[], []];
    for (let i = 0; i < 300; i++) {
      taken[0]?.push((await ours?.next()) ?? '');
      taken[1]?.push((await theirs?.next()) ?? '');
    }
    for (const keys of taken) expect([...keys].sort()).toEqual(keys);
    expect(new Set(taken.flat()).size).toBe(600);
  });

  it('keeps a lease alive beyond its length, and its files with it', async () => {
    const lease = await client.grant(2000);
    expect(lease.isLost).toBe(false);
    const revision = await client.set('/mine', 'x', 0, { lease });
    expect(await client.get('/mine')).toMatchObject({ lease: lease.id, created: revision });
    await new Promise((resolve) => setTimeout(resolve, 2500));
    expect(lease.isLost).toBe(false);
    expect(lease.leftMs()).toBeGreaterThan(0);
    expect(await client.lease(lease)).toMatchObject({ lengthMs: 2000, paths: ['/mine'] });
    await lease.release();
    expect(lease.isLost).toBe(true);
    expect(await client.get('/mine')).toBe(null);
    expect(await client.lease(lease.id)).toBe(null);
    await expect(client.set('/mine', 'x', 0, { lease })).rejects.toMatchObject({
      code: 'ERR_NO_LEASE',
    });
    await expect(client.revoke(lease.id)).rejects.toMatchObject({ code: 'ERR_NO_LEASE' });
  });

  it('lets a lease that it does not keep end by itself', async () => {
    const lease = await client.grant(1000, { keep: false });
    await client.set('/let-go', 'x', 0, { lease });
    expect(await client.renew(lease)).toBeGreaterThan(0);
    await until(async () => (await client.get('/let-go')) === null, 'the file has gone');
    expect(lease.isLost).toBe(true);
    expect(await client.renew(lease.id)).toBe(null);
  });

  it('takes its leases and its session with it when it is closed', async () => {
    const other = await town.client(...nodes);
    const lease = await other.grant(60_000);
    await other.set('/other', 'x', 0, { lease });
    await other.close();
    expect(lease.isLost).toBe(true);
    expect(await client.get('/other')).toBe(null);
  });

  it('reads what a node has, never behind what it has seen', async () => {
    const revision = await client.set('/fresh', '1', -1);
    const local = await client.read('/fresh', { local: true });
    expect(local.at).toBeGreaterThanOrEqual(revision);
    expect(local.file?.revision).toBe(revision);
    expect(local.ageMs).toBeLessThan(5000);
    const coming = client.read('/fresh', { atLeast: revision + 1 });
    const next = await client.set('/fresh', '2', -1);
    // It may be that a node took that revision to say how far it is.
    expect((await coming).at).toBeGreaterThan(revision);
    expect(await client.read('/none')).toMatchObject({ file: null, ageMs: null });
    const listing = client.list('/', { local: true });
    await listing.next();
    expect(listing.at).toBeGreaterThanOrEqual(next);
  });

  it('registers a service that others follow, whose changes bear its lease', async () => {
    const other = await town.client(...nodes);
    const web = await client.service('web');
    expect(web.pick()).toBe(null);
    const watch = client.watch('/service/web/*');
    const registration = await other.register('web', { address: '10.0.0.5:80', lengthMs: 1000 });
    const lease = (await client.get(`/service/web/${registration.id}`))?.lease;
    expect(lease).toBeGreaterThan(0);
    expect((await watch.next()).value).toMatchObject({ kind: 'set', lease });
    const seen: string[][] = [];
    for await (const endpoints of web.changes()) {
      seen.push(endpoints.map(({ address }) => address));
      if (seen.at(-1)?.length === 1) {
        // Longer than its lease.
        await new Promise((resolve) => setTimeout(resolve, 1500));
        expect(web.pick()?.address).toBe('10.0.0.5:80');
        await registration.close();
      } else if (seen.length > 1) break;
    }
    expect(seen.at(-1)).toEqual([]);
    web.close();
  });

  it('watches with what was there before, from now on', async () => {
    await client.set('/w', 'zero', -1);
    for (let round = 0; round < 20; round++) {
      const watch = client.watch('/w', { previous: true });
      const before = await bodyOf('/w');
      const revision = await client.set('/w', `${round}`, -1);
      const { value } = await watch.next();
      expect(value?.revision).toBe(revision);
      expect(value?.previous && textOf(value.previous)).toBe(before);
      await watch.return?.();
    }
  });

  it('hands a lock on among clients of different nodes, tokens rising, and leaves nothing', async () => {
    const clients = await Promise.all([...nodes, ...nodes].map((node) => town.client(node)));
    const tokens: number[] = [];
    let inside = 0;
    const turns = clients.map(async (one) => {
      for (let turn = 0; turn < 5; turn++) {
        const lock = await one.lock('/lock/a');
        inside += 1;
        expect(inside).toBe(1);
        tokens.push(lock.token);
        const write = { compares: [lock.guard], ifTrue: [put('/last', String(lock.token))] };
        expect(await one.transact(write)).toMatchObject({ succeeded: true });
        inside -= 1;
        await lock.release();
      }
    });
    await Promise.all(turns);
    expect(tokens).toHaveLength(30);
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b));
    expect(await client.stat('/lock')).toBeNull();
  });

  it('counts every call once while its node goes away', async () => {
    const [victim] = nodes.slice(2);
    const patient = await town.clientWith({
      addresses: [victim?.address ?? '', nodes[0]?.address ?? ''],
    });
    let done = 0;
    const counting = Array.from({ length: 8 }, async () => {
      for (let i = 0; i < 50; i++) {
        await patient.count('/counter', 1);
        done += 1;
      }
    });
    await until(async () => done > 100, 'a hundred are done');
    await victim?.stop();
    await Promise.all(counting);
    expect(await bodyOf('/counter')).toBe('400');
  });
});
