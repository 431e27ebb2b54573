// Releases that fail during an outage are retried. The fake cluster never expires a lease by itself.
import { describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/index.ts';
import { begin, outcomeOf, type World } from './world.ts';

const hourMs = 3_600_000;

/** Runs `act` while the node is down for longer than a request's timeout, and returns its outcome at that time. */
async function duringOutage(world: World, act: () => Promise<unknown>) {
  for (const node of world.nodes) node.die();
  const outcome = await world.outcomeAfter(13_000, act());
  for (const node of world.nodes) node.mood = 'up';
  await world.clock.advance(8000);
  return outcome;
}

const leaseOptions = {
  'a shared lease': async (client: Client) => ({ lease: await client.grant(hourMs) }),
  'its own lease': async () => ({ lengthMs: hourMs }),
};

describe.each(Object.entries(leaseOptions))(
  'a lock or election queue entry with %s',
  (_, optionsFor) => {
    it('is deleted after an outage in which the lock was released', async () => {
      const { client, world } = begin();
      const lock = await client.lock('/l', await optionsFor(client));
      expect(await duringOutage(world, () => lock.release())).toBeInstanceOf(Error);
      expect(world.cluster.paths('/l')).toEqual([]);
      expect(lock.isLost).toBe(true);
      await expect(lock.release()).resolves.toBe(undefined);
    });

    it('is deleted after an outage in which the leader resigned', async () => {
      const { client, world } = begin();
      const leadership = await client.campaign('/l', 'me', await optionsFor(client));
      await duringOutage(world, () => leadership.resign());
      expect(world.cluster.paths('/l')).toEqual([]);
    });

    it('is deleted after an outage in which the wait timed out', async () => {
      const { client, world } = begin();
      const held = await client.lock('/l', { lengthMs: hourMs });
      const waiting = client.lock('/l', { ...(await optionsFor(client)), timeoutMs: 1000 });
      await world.settle();
      expect(world.cluster.paths('/l')).toHaveLength(2);
      expect(await duringOutage(world, () => waiting)).toMatchObject({ code: 'ERR_TIMEOUT' });
      expect(world.cluster.paths('/l')).toEqual([held.path]);
    });

    it('is deleted if the response to its creation was lost, and the other entries stay', async () => {
      const { client, node, world } = begin();
      const options = await optionsFor(client);
      const held = await client.lock('/l', options);
      node.mute = ({ kind }) => kind === 'create';
      const failed = outcomeOf(client.lock('/l', options));
      await world.settle();
      expect(world.cluster.paths('/l')).toHaveLength(2);
      await duringOutage(world, async () => {
        node.mute = () => false;
      });
      expect(failed.of()).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
      expect(world.cluster.paths('/l')).toEqual([held.path]);
    });
  },
);

it('keeps an entry whose creation has no response yet while orphans are deleted', async () => {
  const { client, node, world } = begin();
  const lease = await client.grant(hourMs);
  node.mute = ({ kind }) => kind === 'create';
  const failed = outcomeOf(client.lock('/l', { lease }));
  await world.clock.runUntil(() => failed.of() !== 'pending', 10_000);
  await world.settle();
  node.refuse = ({ kind }) => (kind === 'walk' ? 'ERR_OVERLOADED' : null);
  const second = outcomeOf(client.lock('/l', { lease }));
  await world.clock.runUntil(() => second.of() !== 'pending', 10_000);
  node.mute = () => false;
  node.fate = ({ kind }) => (kind === 'create' ? 'slow' : 'answer');
  const next = outcomeOf(client.lock('/l', { lease }));
  await world.settle();
  expect(world.cluster.paths('/l')).toHaveLength(2);
  node.refuse = () => null;
  await world.clock.advance(1200);
  node.sendDelayedResponses();
  await world.clock.advance(1200);
  expect(next.of()).toMatchObject({ isLost: false, path: world.cluster.paths('/l')[0] });
});

it('revokes a lease that was released during an outage', async () => {
  const { client, world } = begin();
  const lease = await client.grant(hourMs);
  await client.set('/worker', '', { lease });
  await duringOutage(world, () => lease.release({ timeoutMs: 100 }));
  expect(world.cluster.paths('/worker')).toEqual([]);
});

it('deregisters an instance that was closed during an outage', async () => {
  const { client, world } = begin();
  const registration = await client.register('web', { address: '10.0.0.1:80', lengthMs: hourMs });
  expect(await duringOutage(world, () => registration.close())).toBe(undefined);
  expect(world.cluster.paths('/service/web/')).toEqual([]);
});

it('stops retrying when the client is closed', async () => {
  const { client, node, world } = begin();
  const lock = await client.lock('/l');
  node.die();
  await world.outcomeAfter(6000, lock.release());
  await world.outcomeAfter(10_000, client.close());
  expect(world.clock.timers).toBe(0);
});

it('does not retry a release that the cluster denies', async () => {
  const { client, node, world } = begin();
  const lease = await client.grant(hourMs);
  node.refuse = ({ kind }) => (kind === 'revoke' ? 'ERR_ACCESS_DENIED' : null);
  await expect(lease.release()).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  await world.clock.advance(3000);
  expect(world.of('revoke')).toHaveLength(1);
});
