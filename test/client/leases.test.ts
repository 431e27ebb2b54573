// Tests leases on the client side, where the remaining time is counted on the client's clock from
// when a request was sent.
import { describe, expect, it, vi } from 'vitest';
import type { Fate } from './fake-node.ts';
import { begin, codeOf, outcomeOf, World } from './world.ts';

describe('a lease', () => {
  it('is kept alive at a third of its length, together with the session', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(30_000);
    await world.clock.advance(31_000);
    expect(world.of('keepAlive').map(({ leases }) => leases.length)).toEqual([2, 2, 2]);
    expect(lease.isLost).toBe(false);
    expect(lease.leftMs()).toBe(29_000);
  });

  it('must be a granted lease or a positive id', async () => {
    const { client, world } = begin(1);
    for (const lease of ['52', null, 0, -1, 1.5, {}] as unknown as number[]) {
      const message = `granted lease or a positive lease id, not ${JSON.stringify(lease)}`;
      await expect(client.set('/a', 'x', { lease })).rejects.toThrow(message);
      await expect(client.revoke(lease)).rejects.toThrow(message);
    }
    expect(world.of('set')).toEqual([]);
  });

  it('is renewed with others in as few requests as the limit allows @slow', async () => {
    const { client, world } = begin(2);
    await Promise.all(Array.from({ length: 1500 }, () => client.grant(9000)));
    await world.clock.advance(3000);
    const sizes = world.of('keepAlive').map(({ leases }) => leases.length);
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(1500);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1024);
    expect(sizes.length).toBeLessThanOrEqual(4);
  });

  it('is lost one length after the last acknowledged keep-alive was sent', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(9000);
    await world.clock.advance(3500);
    const sent = 3000;
    for (const node of world.nodes) node.fate = () => 'mute';
    const reasons: unknown[] = [];
    lease.lost.addEventListener('abort', () => reasons.push(lease.lost.reason));
    await world.clock.advance(sent + 9000 - 1 - 3500);
    expect(reasons).toEqual([]);
    expect(lease.isLost).toBe(false);
    await world.clock.advance(1);
    expect(reasons).toMatchObject([{ code: 'ERR_NO_LEASE' }]);
    expect(lease.leftMs()).toBe(0);
  });

  it('gains no extra time from a slow response', async () => {
    const world = new World();
    const lease = await world.client().grant(9000);
    world.fates('keepAlive', 'slow');
    await world.clock.advance(5000);
    for (const node of world.nodes) {
      node.fate = () => 'mute';
      node.sendDelayedResponses();
    }
    await world.clock.advance(0);
    // The keep-alive was sent at 3,000 ms.
    expect(lease.leftMs()).toBe(3000 + 9000 - 5000);
  });

  it('is timed from the first attempt to grant it, which may have succeeded', async () => {
    const world = new World();
    const client = world.client();
    world.fates('grant', 'answer', 'mute');
    const granting = client.grant(9000, { keep: false });
    await world.clock.advance(1000);
    world.nodes[0]?.cut();
    await world.clock.advance(1000);
    expect(world.of('grant').filter(({ window }) => window === 0)).toHaveLength(2);
    expect((await granting).leftMs()).toBe(9000 - 2000);
  });

  it('is extended by a manual renewal from the time of its request, not of its response', async () => {
    const world = new World();
    const client = world.client();
    const lease = await client.grant(9000, { keep: false });
    await world.clock.advance(2000);
    world.fates('keepAlive', 'slow');
    const renewing = client.renew(lease);
    await world.clock.advance(500);
    for (const node of world.nodes) node.sendDelayedResponses();
    expect(await renewing).toBe(9000 - 500);
    expect(lease.leftMs()).toBe(9000 - 500);
    expect(world.of('keepAlive')).toMatchObject([{ leases: [lease.id], renew: true }]);
  });

  it('is reported as lost on access, even if its timer is late', async () => {
    const world = new World(2);
    const lease = await world.client().grant(9000);
    const { lost } = lease;
    world.clock.jump(9000);
    expect(lost.aborted).toBe(false);
    expect(lease.isLost).toBe(true);
    expect(lost.aborted).toBe(true);
    const second = await world.client().grant(9000);
    world.clock.jump(9000);
    expect(second.lost.aborted).toBe(true);
  });

  it('aborts its `lost` signal within a second after the machine resumes from suspend', async () => {
    const world = new World(2);
    const { lost } = await world.client().grant(60_000);
    const abortTimes = [];
    lost.addEventListener('abort', () => abortTimes.push(world.clock.now()));
    world.clock.sleep(3_600_000);
    await world.clock.advance(1000);
    expect(abortTimes).toHaveLength(1);
  });

  it('counts its remaining time from the first attempt of the grant request, which may be the one that was applied', async () => {
    const { client, world } = begin(2);
    await client.nop();
    for (const node of world.nodes) {
      node.fate = ({ kind }) => {
        if (kind === 'keepAlive') return 'mute';
        return kind === 'grant' && world.of('grant').length < 4 ? 'cutAfter' : 'answer';
      };
    }
    const granted = outcomeOf(client.grant(5000, { timeoutMs: 20_000 }));
    await world.clock.advance(3000);
    const lease = granted.of();
    if (lease === 'pending' || lease instanceof Error)
      expect.fail('the lease should have been granted');
    // Only the third attempt got a response, which was the cached result of the first.
    expect(world.of('grant').length).toBe(4);
    expect(lease.leftMs()).toBe(2000);
    expect(world.cluster.state.leases.size).toBe(2);
  });

  it('is lost as soon as the cluster reports that it does not exist', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(9000);
    world.cluster.revokeAllLeases();
    await world.clock.advance(3000);
    expect(lease.isLost).toBe(true);
    expect(await codeOf(client.set('/a', 'x', { ifAbsent: true, lease }))).toBe('ERR_NO_LEASE');
    expect(world.of('set')).toEqual([]);
  });

  it('is renewed at another node if one ignores keep-alives', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(3000);
    const silent = world.nodes.find(({ sessions }) => sessions.size > 0);
    silent.fate = ({ kind }) => (kind === 'ping' ? 'answer' : 'mute');
    await world.clock.advance(20_000);
    expect(lease.isLost).toBe(false);
  });

  it('survives keep-alives that are rejected temporarily', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(3000);
    world.fates('keepAlive', ...Array<Fate>(3).fill('noLeader'));
    await world.clock.advance(20_000);
    expect(lease.isLost).toBe(false);
  });

  it('deletes its files on release, which is idempotent', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(9000);
    await client.set('/a', 'x', { ifAbsent: true, lease });
    await client.createNumbered('/q-', 'x', { lease: lease.id });
    await lease.release();
    expect(lease.lost.reason).toMatchObject({ message: `Lease ${lease.id} is lost: released` });
    expect(world.cluster.textAt('/a')).toBe(null);
    await lease.release();
    await world.clock.advance(10_000);
    expect(world.of('keepAlive').every(({ leases }) => !leases.includes(lease.id as never))).toBe(
      true,
    );
  });

  it('with keep: false is neither renewed nor revoked on close', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(9000, { keep: false });
    await world.clock.advance(8000);
    expect(world.of('keepAlive')).toEqual([]);
    expect(await client.renew(lease)).toBe(9000);
    await world.clock.advance(8000);
    expect(lease.leftMs()).toBe(1000);
    await client.set('/a', 'x', { lease });
    await world.clock.advance(1000);
    expect(lease.isLost).toBe(true);
    await client.close();
    expect(world.cluster.state.leases.size).toBe(1);
  });

  it('with keep: false is marked as lost when the cluster reports its end', async () => {
    const { client } = begin();
    const ended = await client.grant(9000, { keep: false });
    const revoked = await client.grant(9000, { keep: false });
    await client.revoke(ended.id);
    expect(await client.renew(ended)).toBe(null);
    await client.revoke(revoked);
    expect([ended.isLost, revoked.isLost]).toEqual([true, true]);
  });

  it('is lost and revoked when its client is closed', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(9000);
    await client.close();
    expect(lease.lost.reason).toMatchObject({ code: 'ERR_NO_LEASE' });
    expect(world.cluster.state.leases.size).toBe(0);
    await world.clock.advance(60_000);
    expect(world.clock.timers).toBe(0);
  });

  it('rejects a length out of range', async () => {
    const client = new World(2).client();
    await expect(client.grant(999)).rejects.toThrow(/1000 to 86400000, not 999/);
    await expect(client.grant(86_400_001)).rejects.toThrow(RangeError);
    await expect(client.revoke(0)).rejects.toThrow(RangeError);
  });
});

describe('keep-alives', () => {
  it('use a response that arrives after the request was repeated', async () => {
    const { client, world } = begin(2);
    const lease = await client.grant(6000);
    world.fates('keepAlive', 'slow', ...Array<Fate>(9).fill('mute'));
    await world.clock.advance(4900);
    expect(world.of('keepAlive')).toHaveLength(2);
    for (const node of world.nodes) node.sendDelayedResponses();
    await world.clock.advance(0);
    // The first keep-alive was sent at 2,000 ms.
    expect(lease.leftMs()).toBe(2000 + 6000 - 4900);
  });

  it('do not wait behind the other requests of their client', async () => {
    const { client, node, world } = begin();
    const lease = await client.grant(3000);
    node.fate = ({ kind }) => (kind === 'get' ? 'mute' : 'answer');
    for (let i = 0; i < 5000; i++) outcomeOf(client.get('/a', { timeoutMs: 60_000 }));
    await world.clock.advance(4000);
    expect(lease.isLost).toBe(false);
  });

  it('do not scan the other leases when one is granted or released', async () => {
    const { client, world } = begin();
    const first = await client.grant(9000);
    const after = vi.spyOn(world.clock, 'after');
    await world.clock.advance(10);
    for (let i = 0; i < 20; i++) await (await client.grant(9000)).release();
    // Scanning all leases would set a new timer for the first lease, so check that none was set.
    expect(after.mock.calls.filter(([ms]) => ms === 2990)).toEqual([]);
    expect(first.isLost).toBe(false);
  });
});
