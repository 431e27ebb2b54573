// Real in-process nodes that share a seed list.

import { rmSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Daemon, DaemonOptions } from '../../../src/server/daemon/index.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { slots, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
let seeds: string[];
beforeEach(async () => {
  seeds = (await findFreeAddresses(3)).sort();
});
afterEach(() => nodes.end());

const startAt = (position: number, options: Partial<DaemonOptions> = {}): Promise<Daemon> =>
  nodes.start(String(position), {
    listen: seeds[position] ?? '',
    seeds,
    promoteAfterMs: 50,
    ...options,
  });

/** Checks that all three nodes are voters of one cluster, and returns its id. */
async function expectAllVoters(daemons: readonly Daemon[], secret = ''): Promise<string> {
  const clusters = new Set<string>();
  for (const daemon of daemons) {
    const client = await nodes.clientWith({ addresses: [daemon.address], secret });
    await until(async () => {
      const held = await slots(client);
      return held.length === 3 && held.every((id) => id !== '');
    }, 'all slots are held');
    const { lineage, membership } = await client.admin.members();
    expect([...membership.addresses.values()].sort()).toEqual(seeds);
    clusters.add(lineage?.clusterId ?? '');
    await client.set(`/from/${daemon.address}`, 'x', { ifAbsent: true });
  }
  expect(clusters.size).toBe(1);
  return [...clusters].join();
}

describe('nodes started with the same seed list', () => {
  test('form one cluster with a slot each when started together, and resume after a full restart', async () => {
    const first = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    const cluster = await expectAllVoters(first);
    await Promise.all(first.map((daemon) => daemon.stop()));
    const again = await Promise.all([2, 1, 0].map((position) => startAt(position)));
    expect(await (await nodes.client(...again)).admin.members()).toMatchObject({
      lineage: { clusterId: cluster },
    });
  });

  test('do not form a cluster while one of them is missing @slow', async () => {
    const two = [startAt(0), startAt(1)];
    for (const address of seeds.slice(0, 2)) {
      const client = await nodes.clientWith({ addresses: [address] });
      expect(await client.admin.home()).toMatchObject({ belongs: false, seeds });
    }
    const all = await Promise.all([...two, startAt(2)]);
    await expectAllVoters(all);
  });

  test('add the node with the lowest address as a new member after it loses its data directory @slow', async () => {
    const all = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    const cluster = await expectAllVoters(all);
    const [lowest] = all;
    await lowest?.stop();
    rmSync(nodes.data('0'), { recursive: true });
    const back = await startAt(0);
    const client = await nodes.client(back);
    expect((await client.admin.members()).lineage?.clusterId).toBe(cluster);
  });

  test('accept no write until a majority of them are voters, also after a restart @slow', async () => {
    const options = { promoteAfterMs: 3_600_000, minVoters: 1 };
    const [first, second] = await Promise.all([0, 1, 2].map((at) => startAt(at, options)));
    await first.stop();
    const founder = await startAt(0, options);
    const only = { onlyThese: true, sessionLengthMs: null };
    const client = await nodes.clientWith({ addresses: [founder.address], ...only });
    const follower = await nodes.clientWith({ addresses: [second.address], ...only });
    for (const { address } of [founder, second]) {
      const readiness = async () => (await fetch(`http://${address}/readyz`)).text();
      await until(async () => (await readiness()).includes('awaiting seeds'), 'it awaits seeds');
    }
    const early = [founder, second].map(({ address }) =>
      fetch(`http://${address}/v1/tree/early`, { method: 'PUT', body: 'x' }),
    );
    for (const response of await Promise.all(early)) {
      expect(await response.text()).toContain('until 1 more of its seeds have joined');
    }

    const waiting = follower.set('/waiting', 'x', { ifAbsent: true });
    const { nodeId } = await follower.admin.home();
    await client.admin.changeMembership({ kind: 'promote', id: nodeId }, null);
    await waiting;
    expect(await client.get('/early')).toBe(null);

    const marker = `/ctl/node/${(await client.admin.home()).nodeId}/awaits-seeds`;
    await until(async () => (await client.get(marker)) === null, 'the founder has seen its seeds');
    await client.admin.changeMembership({ kind: 'remove', id: nodeId }, null);
    await client.set('/alone-again', 'x', { ifAbsent: true });
  });

  test('also form a cluster in memory and with a secret @slow', async () => {
    const options = { secrets: { rw: 'hush', ro: '' }, dataDirectory: null };
    const all = await Promise.all([0, 1, 2].map((position) => startAt(position, options)));
    await expectAllVoters(all, 'hush');
  });
});
