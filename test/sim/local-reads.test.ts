// @slow
// Reads without a barrier on nodes that have restarted, or have no data yet.

import { expect, test, vi } from 'vitest';
import { flipTailBit } from '../../sim/disk/damage.ts';
import type { Machine } from '../../sim/machine.ts';
import { createSimDial } from '../../sim/net/dial.ts';
import { createReplica } from '../../sim/replicas.ts';
import { decodeUtf8 } from '../../src/base/index.ts';
import { Client } from '../../src/client/index.ts';
import { path, rootPath } from '../../src/core/paths/index.ts';
import type { Command } from '../../src/core/tree/index.ts';
import { ScriptedCluster } from './by-hand.ts';

const local = { local: true } as const;
const unavailable = { code: 'ERR_NO_LEADER', effect: 'none' };

/** Starts a machine, and returns a new client once the node accepts connections. */
async function startAndConnect(script: ScriptedCluster, name: string, attach?: string[]) {
  script.start(name, attach);
  const process = script.process();
  const client = new Client(
    {
      dial: createSimDial(script.cluster.net, process),
      clock: process,
      prng: script.world.createPrng(`reader ${script.world.nowMs}`),
    },
    { addresses: [script.machine(name).address], onlyThese: true, sessionLengthMs: null },
  );
  await script.done(client.open());
  const get = async (file: string, options: Parameters<Client['get']>[1] = local) => {
    const found = await script.done(client.get(file, options));
    return found && decodeUtf8(found.body);
  };
  return { client, get };
}

/** Cuts off the leader, lets it store a write that it cannot commit, and restarts it alone. */
async function restartWithUnconfirmed(
  script: ScriptedCluster,
  command: Command,
  stop = (machine: Machine) => machine.kill(),
) {
  await script.until(() => script.haveCaughtUp());
  const { name, node } = script.cluster.findLeader() ?? expect.unreachable();
  script.stop(...'ABC'.replace(name, ''));
  node?.propose({ command, waiter: { onApplied: () => {}, onFailed: () => {} } });
  await script.pass(100);
  stop(script.machine(name));
  return { name, ...(await startAndConnect(script, name)) };
}

const set = (file: string) =>
  ({ kind: 'set', path: path(file), body: new Uint8Array(1), guard: -1 }) as const;

test.for(['terminate', 'kill', 'cutPower'] as const)(
  'a node that returns alone serves what it had (%s)',
  async (how) => {
    const script = await ScriptedCluster.of(3);
    await script.write('config');
    const revision = script.machine('A').node?.view().revision ?? 0;
    await script.done(script.client.set('/config/0', 'new'));
    await script.until(() => script.haveCaughtUp());
    // The next heartbeat syncs the record of the commit.
    await script.pass(how === 'cutPower' ? 3000 : 10);
    script.cut('A', 'BC');
    script.cut('B', 'C');
    for (const name of 'ABC') {
      const machine = script.machine(name);
      machine[how]();
      await script.until(() => machine.state === 'down');
      if (how === 'terminate') machine.cutPower();
      const { client, get } = await startAndConnect(script, name);
      expect(await get('/config/0')).toBe('new');
      expect(await get('/config/1')).toBe(null);
      expect(await get('/config/0', { revision })).toBe('config');
      expect(await script.done(client.stat('/config', local))).toMatchObject({ kind: 'directory' });
    }
  },
);

test('an unconfirmed write fails the reads that it could change, until a leader decides', async () => {
  const script = await ScriptedCluster.of(3);
  await script.write('a');
  await script.write('b');
  const { name, client, get } = await restartWithUnconfirmed(script, set('/b/1'));
  expect([await get('/a/0'), await get('/b/0'), await get('/c')]).toEqual(['a', 'b', null]);
  await expect(get('/b/1')).rejects.toMatchObject(unavailable);
  await expect(script.done(client.stat('/b', local))).rejects.toMatchObject(unavailable);
  await expect(script.done(client.walk('/*/1', local).next())).rejects.toMatchObject(unavailable);
  for (const other of 'ABC'.replace(name, '')) script.start(other);
  await script.until(() => script.machine(name).node?.checkLocalRead(rootPath) === null);
  expect(await get('/b/1')).toBe(await script.read('b', 1));
});

test('an unconfirmed revocation fails the reads of the leased files', async () => {
  const script = await ScriptedCluster.of(3);
  await script.write('a');
  const lease = await script.done(script.client.grant(60_000));
  await script.done(script.client.set('/leased', '', { lease }));
  const { get } = await restartWithUnconfirmed(script, { kind: 'revoke', lease: lease.id });
  expect(await get('/a/0')).toBe('a');
  await expect(get('/leased')).rejects.toMatchObject(unavailable);
});

test('an unconfirmed account withholds even the past from a client without a secret', async () => {
  const script = await ScriptedCluster.of(3);
  await script.write('a');
  const revision = script.machine('A').node?.view().revision ?? 0;
  const { client, get } = await restartWithUnconfirmed(script, set('/ctl/access/app'));
  await expect(get('/a/0')).rejects.toMatchObject(unavailable);
  const timeout = { code: 'ERR_TIMEOUT' };
  await expect(get('/a/0', { revision, timeoutMs: 2000 })).rejects.toMatchObject(timeout);
  const waited = client.wait('/a/*', 1, { timeoutMs: 2000 });
  await expect(script.done(waited)).rejects.toMatchObject(timeout);
});

test('a node with an empty disk fails local reads until it has caught up', async () => {
  const script = await ScriptedCluster.of(3);
  await script.write('a', 50);
  script.cluster.addMachine();
  script.cut('D', 'ABC');
  const { get } = await startAndConnect(script, 'D');
  await expect(get('/a/49')).rejects.toMatchObject(unavailable);
  script.heal();
  const { node } = script.machine('D');
  await script.until(() => node?.checkLocalRead(path('/a/49')) === null);
  expect(node?.view().files.has(path('/a/49'))).toBe(true);
});

test('a new replica does not serve the old snapshot that it starts from', async () => {
  const script = await ScriptedCluster.of(1);
  // The first replica makes the member write a snapshot.
  for (const name of 'XY') {
    await script.write(name);
    const replica = createReplica(script.cluster, name);
    replica.start(script.cluster.addresses);
    await script.until(() => replica.node?.checkLocalRead(rootPath) === null);
    expect(replica.node?.view().files.has(path(`/${name}/0`))).toBe(true);
  }
});

test('a replica that restarts during its first catch-up does not serve its old snapshot', async () => {
  const script = await ScriptedCluster.of(1);
  const first = createReplica(script.cluster, 'X');
  first.start(script.cluster.addresses);
  await script.until(() => first.isUp);
  await script.write('a');
  const { feed } = script.machine('A').node ?? expect.unreachable();
  const withheld = vi.spyOn(feed, 'readAfter').mockReturnValue(null);
  const replica = createReplica(script.cluster, 'Y');
  const restart = async () => {
    await script.pass(200);
    replica.kill();
    replica.start(script.cluster.addresses);
    await script.until(() => replica.isUp);
  };
  replica.start(script.cluster.addresses);
  await script.until(() => replica.isUp);
  await restart();
  expect(replica.node?.view().files.has(path('/a/0'))).toBe(false);
  expect(replica.node?.checkLocalRead(path('/a/0'))).toMatchObject(unavailable);
  withheld.mockRestore();
  await script.until(() => replica.node?.checkLocalRead(rootPath) === null);
  script.stop('A');
  await restart();
  expect(replica.node?.checkLocalRead(rootPath)).toBe(null);
});

test('a node that lost the end of its log does not trust its permissions', async () => {
  const script = await ScriptedCluster.of(3);
  const account = { ...set('/ctl/access/app'), body: new Uint8Array(10_000).fill(1) };
  const { name } = await restartWithUnconfirmed(script, account, (machine) => {
    machine.cutPower();
    // Some flips hit only the unused end of a sector.
    for (let i = 0; i < 9; i++) flipTailBit(machine.disk);
    script.cluster.recordDataLoss(machine);
  });
  await script.pass(200);
  const { node } = script.machine(name);
  expect(node?.status().raft.suspect).not.toBe(null);
  expect(node?.checkLocalRead(null)?.message).toMatch('may have changed permissions');
});

test('an unconfirmed sequential file may be an account', async () => {
  const script = await ScriptedCluster.of(3);
  const create = { kind: 'create', prefix: '/ctl/access/app', body: new Uint8Array(1) } as const;
  const { get } = await restartWithUnconfirmed(script, create);
  await expect(get('/a')).rejects.toMatchObject(unavailable);
});
