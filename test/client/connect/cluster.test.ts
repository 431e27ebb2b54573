// Tests the library against real nodes, for behaviour that the fakes in test/client cannot verify.

import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeUtf8, utf8 } from '../../../src/base/index.ts';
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
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';

const testNodes = new TestNodes();
let nodes: Daemon[] = [];
let client: Client;

beforeAll(async () => {
  nodes = await testNodes.voters(3);
  client = await testNodes.client(...nodes);
});
afterAll(() => testNodes.end());

const readText = async (path: string): Promise<string | null> => {
  const file = await client.get(path);
  return file === null ? null : decodeUtf8(file.body);
};

describe('a client of real nodes', () => {
  it('releases a lock with one request, unless its file was moved off the lease', async () => {
    const app = client.namespace('/app');
    const lock = await app.lock('/lock');
    const read = vi.spyOn(Object.getPrototypeOf(app), 'read');
    onTestFinished(() => read.mockRestore());
    await lock.release();
    expect(read).not.toHaveBeenCalled();
    const moved = await app.lock('/lock');
    await app.set(moved.path, '');
    await moved.release();
    expect(await app.get(moved.path)).toBeNull();
  });

  it('applies one branch of a transaction atomically', async () => {
    const first = await client.transact({
      compares: [when.absent('/t/a')],
      ifTrue: [put('/t/a', 'one'), create('/t/seq-', 'x'), count('/t/n', 3), get('/t/a')],
      ifFalse: [get('/t/a')],
    });
    if (!first.succeeded) expect.fail('the file did not exist, so the compare should hold');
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
    if (second.succeeded) expect.fail('the value differs, so the compare should fail');
    expect(second.results[0]?.created).toBe(wrote.revision);
    expect(second.results[1]).toBe(null);
    const refused = client.transact({
      ifTrue: [put('/t/b', ''), put('/t/a', '', { unchangedSince: 0 })],
    });
    await expect(refused).rejects.toMatchObject({ code: 'ERR_REV_MISMATCH', effect: 'none' });
    expect(await client.get('/t/b')).toBe(null);
  });

  it('creates sequentially named files and increments counters', async () => {
    const made = [await client.createNumbered('/q/', 'a'), await client.createNumbered('/q/', 'b')];
    const names: string[] = [];
    for await (const { path } of client.walk('/q/*')) names.push(path);
    expect(names).toEqual(made.map(({ path }) => path));
    await Promise.all(Array.from({ length: 20 }, () => client.count('/n', 1)));
    expect(await client.count('/n', -5)).toMatchObject({ value: 15 });
    await expect(
      client.transact({ ifTrue: [count('/n', 1, { unchangedSince: 0 })] }),
    ).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
  });

  it('issues distinct, increasing keys to two clients', async () => {
    const other = await testNodes.client(...nodes);
    const [ours, theirs] = [client, other].map((each) => each.keys('rows', { form: 'uuid' }));
    const taken: string[][] = [[], []];
    for (let i = 0; i < 300; i++) {
      taken[0]?.push((await ours?.next()) ?? '');
      taken[1]?.push((await theirs?.next()) ?? '');
    }
    for (const keys of taken) expect([...keys].sort()).toEqual(keys);
    expect(new Set(taken.flat()).size).toBe(600);
  });

  it('keeps a lease and its files alive beyond the lease length @slow', async () => {
    await withEnoughTime(1000, async (ms) => {
      const path = `/mine-${ms}`;
      const lease = await client.grant(ms);
      expect(lease.isLost).toBe(false);
      const revision = await client.set(path, 'x', { ifAbsent: true, lease });
      expect(await client.get(path)).toMatchObject({ lease: lease.id, created: revision });
      await new Promise((resolve) => setTimeout(resolve, 1.5 * ms));
      expect(lease.isLost).toBe(false);
      expect(lease.leftMs()).toBeGreaterThan(0);
      expect(await client.lease(lease)).toMatchObject({ lengthMs: ms, paths: [path] });
      await lease.release();
      expect(lease.isLost).toBe(true);
      expect(await client.get(path)).toBe(null);
      expect(await client.lease(lease.id)).toBe(null);
      await expect(client.set(path, 'x', { ifAbsent: true, lease })).rejects.toMatchObject({
        code: 'ERR_NO_LEASE',
      });
      await expect(client.revoke(lease.id)).rejects.toMatchObject({ code: 'ERR_NO_LEASE' });
    });
  });

  it('lets a lease with keep: false expire', async () => {
    const lease = await client.grant(1000, { keep: false });
    await client.set('/let-go', 'x', { ifAbsent: true, lease });
    expect(await client.renew(lease)).toBeGreaterThan(0);
    await until(async () => (await client.get('/let-go')) === null, 'the file is deleted');
    expect(lease.isLost).toBe(true);
    expect(await client.renew(lease.id)).toBe(null);
  });

  it('revokes its leases and its session on close', async () => {
    const other = await testNodes.client(...nodes);
    const lease = await other.grant(60_000);
    await other.set('/other', 'x', { ifAbsent: true, lease });
    await other.close();
    expect(lease.isLost).toBe(true);
    expect(await client.get('/other')).toBe(null);
  });

  it('never returns a local read older than a revision that it has seen', async () => {
    const revision = await client.set('/fresh', '1');
    const local = await client.read('/fresh', { local: true });
    expect(local.at).toBeGreaterThanOrEqual(revision);
    expect(local.file?.revision).toBe(revision);
    expect(local.ageMs).toBeLessThan(5000);
    const pendingRead = client.read('/fresh', { atLeast: revision + 1 });
    const next = await client.set('/fresh', '2');
    // A node's own status write may have taken that revision.
    expect((await pendingRead).at).toBeGreaterThan(revision);
    expect(await client.read('/none')).toMatchObject({ file: null, ageMs: null });
    const listing = client.list('/', { local: true });
    await listing.next();
    expect(listing.at).toBeGreaterThanOrEqual(next);
  });

  it('registers an instance that other clients see, with its lease in the events @slow', async () => {
    await withEnoughTime(1000, async (ms) => {
      const name = `web-${ms}`;
      const other = await testNodes.client(...nodes);
      const web = await client.service(name);
      expect(web.pick()).toBe(null);
      const watch = client.watch(`/service/${name}/*`);
      const registration = await other.register(name, { address: '10.0.0.5:80', lengthMs: ms });
      const lease = (await client.get(`/service/${name}/${registration.id}`))?.lease;
      expect(lease).toBeGreaterThan(0);
      expect((await watch.next()).value).toMatchObject({ kind: 'set', lease });
      const seen: string[][] = [];
      for await (const endpoints of web.changes()) {
        seen.push(endpoints.map(({ address }) => address));
        if (seen.at(-1)?.length === 1) {
          // Wait longer than the lease length.
          await new Promise((resolve) => setTimeout(resolve, 1.5 * ms));
          expect(web.pick()?.address).toBe('10.0.0.5:80');
          await registration.close();
        } else if (seen.length > 1) break;
      }
      expect(seen.at(-1)).toEqual([]);
      web.close();
    });
  });

  it('watches from the current revision, with previous bodies', async () => {
    await client.set('/w', 'zero');
    for (let round = 0; round < 20; round++) {
      const watch = client.watch('/w', { previous: true });
      const before = await readText('/w');
      const revision = await client.set('/w', `${round}`);
      const { value } = await watch.next();
      expect(value?.revision).toBe(revision);
      expect(value?.previous && decodeUtf8(value.previous)).toBe(before);
      await watch.return?.();
    }
  });

  it('passes a lock between clients of different nodes with increasing tokens, and leaves no files @slow', async () => {
    const clients = await Promise.all([...nodes, ...nodes].map((node) => testNodes.client(node)));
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

  it('applies every count exactly once while a node stops @slow', async () => {
    const [victim] = nodes.slice(2);
    const longTimeoutClient = await testNodes.clientWith({
      addresses: [victim?.address ?? '', nodes[0]?.address ?? ''],
    });
    let done = 0;
    const counting = Array.from({ length: 8 }, async () => {
      for (let i = 0; i < 50; i++) {
        await longTimeoutClient.count('/counter', 1);
        done += 1;
      }
    });
    await until(async () => done > 100, '100 counts have completed');
    await victim?.stop();
    await Promise.all(counting);
    expect(await readText('/counter')).toBe('400');
  });
});
