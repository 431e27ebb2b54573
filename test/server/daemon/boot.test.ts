// @slow
// Real in-process nodes that find their cluster by name in a boot cluster.

import { rmSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Client } from '../../../src/client/connect/index.ts';
import type { Daemon, DaemonOptions } from '../../../src/server/daemon/index.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { read, slots, TestNodes, textOf } from './support/test-nodes.ts';

const nodes = new TestNodes();
let boot: Client;
let bootUri: string;
let addresses: string[];
beforeEach(async () => {
  const node = await nodes.start('boot', { clusterName: 'boot', dataDirectory: null });
  boot = await nodes.client(node);
  bootUri = `doozer:?ca=${node.address}`;
  addresses = await findFreeAddresses(3);
});
afterEach(() => nodes.end());

const startAt = (position: number, options: Partial<DaemonOptions> = {}): Promise<Daemon> =>
  nodes.start(String(position), {
    listen: addresses[position] ?? '',
    bootUri,
    promoteAfterMs: 50,
    ...options,
  });

const getClusterId = async (daemon: Daemon): Promise<string> => {
  const { lineage } = await (await nodes.client(daemon)).admin.members();
  return lineage?.clusterId ?? '';
};

async function inBoot(glob: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for await (const { path, body } of boot.walk(glob)) files[path] = textOf(body);
  return files;
}

/** Makes all nodes voters, checks that they are in one cluster, and returns its id. */
async function formCluster(daemons: readonly Daemon[]): Promise<string> {
  const [first] = daemons;
  if (first === undefined) return '';
  const client = await nodes.client(first);
  for (let slot = 1; slot < daemons.length; slot++)
    await client.set(`/ctl/cal/${slot}`, '', { ifAbsent: true });
  await until(async () => (await slots(client)).every((id) => id !== ''), 'all slots are held');
  expect(await slots(client)).toHaveLength(daemons.length);
  const ids = new Set<string>();
  for (const daemon of daemons) ids.add(await getClusterId(daemon));
  expect(ids.size).toBe(1);
  return [...ids].join();
}

describe('nodes started with one boot URI', () => {
  test('form one cluster when started together, announce themselves, and resume after a full restart', async () => {
    const all = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    const cluster = await formCluster(all);
    await until(async () => {
      const announced = Object.values(await inBoot('/ctl/ns/test/*'));
      return announced.sort().join() === [...addresses].sort().join();
    }, 'all are announced');
    expect(Object.values(await inBoot('/ctl/kept/test/*')).sort()).toEqual(
      addresses.map((address) => `${address} ${cluster}`).sort(),
    );
    // The announcements are only in the boot cluster, not in the cluster's own tree.
    const client = await nodes.client(...all);
    for await (const { path } of client.walk('/ctl/ns/**')) expect(path).toBe('');
    const byName = await nodes.clientWith({ uri: 'doozer:?cn=test', bootUri });
    expect(await read(byName, '/ctl/name')).toBe('test');

    await Promise.all(all.map((daemon) => daemon.stop()));
    expect(await inBoot('/ctl/ns/test/*')).toEqual({});
    const again = await Promise.all([2, 1, 0].map((position) => startAt(position)));
    expect(await getClusterId(again[0] as Daemon)).toBe(cluster);
  });

  test('form a new cluster after all of them lose their data directories', async () => {
    const all = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    const cluster = await formCluster(all);
    await Promise.all(all.map((daemon) => daemon.stop()));
    for (const position of [0, 1, 2]) rmSync(nodes.data(String(position)), { recursive: true });
    const again = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    expect(await formCluster(again)).not.toBe(cluster);
    const kept = Object.values(await inBoot('/ctl/kept/test/*')).map((body) => body.split(' ')[0]);
    expect(kept.sort()).toEqual([...addresses].sort());
  });

  test('form a new cluster after a full restart if all are in-memory', async () => {
    const dataDirectory = null;
    const all = await Promise.all(
      [0, 1, 2].map((position) => startAt(position, { dataDirectory })),
    );
    const cluster = await formCluster(all);
    await Promise.all(all.map((daemon) => daemon.stop()));
    for (const what of ['ns', 'kept']) expect(await inBoot(`/ctl/${what}/test/*`)).toEqual({});
    expect(await boot.get('/ctl/boot/test')).toBe(null);
    const again = await Promise.all(
      [0, 1, 2].map((position) => startAt(position, { dataDirectory })),
    );
    expect(await formCluster(again)).not.toBe(cluster);
  });

  test('wait after losing a data directory while the nodes with data are down', async () => {
    const all = await Promise.all([0, 1, 2].map((position) => startAt(position)));
    const cluster = await formCluster(all);
    await Promise.all(all.map((daemon) => daemon.stop()));
    rmSync(nodes.data('0'), { recursive: true });
    const wiped = startAt(0);
    const client = await nodes.clientWith({ addresses: [addresses[0] ?? ''] });
    expect(await client.admin.home()).toMatchObject({ belongs: false });
    await Promise.all([startAt(1), startAt(2)]);
    expect(await getClusterId(await wiped)).toBe(cluster);
    expect(await boot.get('/ctl/boot/test')).toBe(null);
  });

  test('report a wrong secret for the boot cluster', async () => {
    const guarded = await nodes.start('guarded', { secrets: { rw: 'hush', ro: 'ssh' } });
    const uri = `doozer:?ca=${guarded.address}`;
    await expect(
      startAt(0, { bootUri: `${uri}&sk=wrong`, clusterName: 'x' }),
    ).rejects.toMatchObject({
      code: 'ERR_ACCESS_DENIED',
      message: expect.stringContaining("the URI's sk parameter, or else from DOOZERD_SECRET"),
    });
    const open = await startAt(0, { bootUri: `${uri}&sk=hush`, clusterName: 'x' });
    expect(await (await nodes.client(open)).revision()).toBeGreaterThan(0);
  });
});
