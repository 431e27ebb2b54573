// After a majority is permanently lost, one data directory continues as the cluster.

import { cpSync, mkdirSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { openStore } from '../../../src/io/object-store/index.ts';
import { noHash } from '../../../src/server/backup/entries.ts';
import { recordEpochOutcome } from '../../../src/server/backup/epochs.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { claimEpoch, initStore } from '../../../src/server/backup/index.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { startProgram } from '../../cli/program.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { eventually, until } from '../../support/until.ts';
import { FakeLogCluster } from '../backup/fake-log-cluster.ts';
import {
  captureLog,
  read,
  runOfflineCommand,
  slots,
  TestNodes,
  textOf,
  whileRunning,
} from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const newEpoch = (...args: string[]) => runOfflineCommand('new-epoch', ...args);

const stopAll = (daemons: readonly Daemon[]) => Promise.all(daemons.map((daemon) => daemon.stop()));

test('one of three nodes continues with all its data, and new members can join', async () => {
  const daemons = await nodes.voters(3);
  const client = await nodes.client(...daemons);
  for (let i = 0; i < 20; i++) await client.set(`/kept/${i}`, `${i}`, { ifAbsent: true });
  const before = await client.revision();
  const ids = await slots(client);
  await stopAll(daemons);

  const dryRun = await newEpoch(nodes.data('0'));
  expect(dryRun).toMatchObject({ status: 0, errors: '' });
  expect(dryRun.output).toMatch(/^voters {4}3 at the end of the log/m);
  expect(dryRun.output).toMatch(
    /^holds {5}the log shown above; an unknown number of writes .* will be lost/m,
  );
  expect(dryRun.output).toMatch(/^backup {4}NOT CHECKED: .* --config FILE, or --backup STORE$/m);
  expect(dryRun.output.match(/does not answer$/gm)).toHaveLength(2);
  expect(dryRun.output).toMatch(
    /no epoch was started; run "doozerd new-epoch --yes \S+" to start it/,
  );

  const done = await newEpoch('--yes', nodes.data('0'));
  expect(done).toMatchObject({ status: 0, errors: '' });
  expect(done.output).toMatch(/^becomes {3}epoch 2 \(\w{16}\), revision 10000\d+, one voter$/m);
  expect(done.output).toMatch(/^backup {4}NOT CHECKED: .* before you start this node, run /m);

  const survivor = await nodes.start('0');
  const later = await nodes.client(survivor);
  for (let i = 0; i < 20; i++) expect(await read(later, `/kept/${i}`)).toBe(`${i}`);
  expect(await later.revision()).toBeGreaterThan(before + 999_999_999);
  expect(await slots(later)).toEqual([ids[0], '', '']);
  expect((await later.admin.members()).membership.voters).toEqual([ids[0]]);
  expect((await later.admin.members()).lineage).toMatchObject({ epoch: 2 });
  expect(await read(later, `/ctl/node/${ids[1]}/addr`)).toBeNull();
  for (const name of ['3', '4']) await nodes.start(name, { attach: [survivor.address] });
  await until(
    async () => (await slots(later)).every((id) => id !== ''),
    'new members fill the slots',
  );
  expect(await read(await nodes.client(survivor), '/kept/7')).toBe('7');
});

test('reports that the survivor of two voters has every acknowledged write @slow', async () => {
  const daemons = await nodes.voters(2);
  const client = await nodes.client(...daemons);
  await client.set('/x', 'y', { ifAbsent: true });
  await stopAll(daemons);
  expect((await newEpoch(nodes.data('1'))).output).toMatch(
    /^holds {5}all acknowledged writes, because every majority included this node, unless this directory is reverted$/m,
  );
});

test('a new epoch never reuses a revision, and a watch from the old epoch cannot resume in it @slow', async () => {
  const daemons = await nodes.voters(3);
  const client = await nodes.client(...daemons);
  const seen = await client.set('/lock', 'a', { ifAbsent: true });
  await client.set('/lock', 'b');
  await stopAll(daemons);
  await newEpoch('--yes', nodes.data('2'));
  const survivor = await nodes.start('2');
  const later = await nodes.client(survivor);
  const watch = later.watch('/lock', { from: seen })[Symbol.asyncIterator]();
  await expect(watch.next()).rejects.toMatchObject({ code: 'ERR_COMPACTED' });
  expect(await later.set('/lock', 'c')).toBeGreaterThan(seen + 1_000_000_000);
  // Running the command again starts another epoch and loses nothing.
  await survivor.stop();
  expect((await newEpoch('--yes', nodes.data('2'))).output).toMatch(/^becomes {3}epoch 3 /m);
  expect(await read(await nodes.client(await nodes.start('2')), '/lock')).toBe('c');
});

test('a replica follows its cluster into the new epoch and never returns to the old one @slow', async () => {
  const daemons = await nodes.voters(2);
  const [first, second] = daemons;
  const attach = daemons.map(({ address }) => address);
  const replica = await nodes.start('r', {
    ...captureLog().options,
    attach,
    isReplica: true,
  });
  const client = await nodes.client(replica);
  await client.set('/x', 'old', { ifAbsent: true });
  await stopAll(daemons);
  await newEpoch('--yes', nodes.data('0'));
  const listen = first?.address ?? '';
  const survivor = await nodes.client(await nodes.start('0', { listen }));
  const write = () => survivor.set('/x', 'new').then(Boolean, () => false);
  await until(write, 'the survivor accepts a write');
  const own = { addresses: [replica.address], onlyThese: true };
  const expectNewValue = async () => {
    const reader = await nodes.clientWith(own);
    const file = await reader.get('/x', { local: true }).finally(() => reader.close());
    expect(textOf(file?.body)).toBe('new');
  };
  await whileRunning(replica, eventually(expectNewValue));
  await nodes.start('1', { listen: second?.address ?? '' }).catch(() => {});
  await expectNewValue();
  const reader = await nodes.clientWith(own);
  expect((await reader.admin.members()).lineage).toMatchObject({ epoch: 2 });
});

test('a replica that is the only survivor rebuilds the cluster, and status says so @slow', async () => {
  const [voter] = await nodes.voters(1);
  const options = { ...captureLog().options, attach: [voter.address], isReplica: true };
  const replica = await nodes.start('r', options);
  await (await nodes.client(replica)).set('/x', 'kept', { ifAbsent: true });
  await voter.stop();
  const { exit, said } = startProgram(['doozer', 'status', '--address', replica.address]);
  await exit;
  expect(said.output.replaceAll(/\s+/g, ' ')).toContain(
    `the replica at ${replica.address} can then rebuild the cluster with doozerd new-epoch`,
  );
  await replica.stop();
  expect(await newEpoch('--yes', nodes.data('r'))).toMatchObject({
    status: 0,
    output: expect.stringContaining('start it without --replica and --join'),
  });
  const survivor = await nodes.start('r');
  const client = await nodes.client(survivor);
  await client.set('/y', 'new', { ifAbsent: true });
  expect(await read(client, '/x')).toBe('kept');
  await nodes.start('1', { attach: [survivor.address] });
  await until(
    async () => (await client.admin.members()).membership.addresses.size === 2,
    'a node joins',
  );
});

test('--copy starts another cluster while the original runs, and ignores the store @slow', async () => {
  const daemons = await nodes.voters(2);
  const client = await nodes.client(...daemons);
  await client.set('/x', 'kept', { ifAbsent: true });
  const { lineage } = await client.admin.members();
  await eventually(async () =>
    expect(await read(await nodes.client(daemons[0]), '/x')).toBe('kept'),
  );
  await daemons[0].stop();
  const args = ['--copy', '--backup', nodes.data('missing'), nodes.data('0')];
  expect((await newEpoch(...args)).output).toContain(
    'run "doozerd new-epoch --yes --copy --backup',
  );
  expect(await newEpoch('--yes', ...args)).toMatchObject({
    status: 0,
    output: expect.stringMatching(/^becomes {3}an independent cluster.*its own --backup/ms),
  });
  const copy = await nodes.client(await nodes.start('0'));
  await copy.set('/y', 'new', { ifAbsent: true });
  expect(await read(copy, '/x')).toBe('kept');
  expect((await copy.admin.members()).lineage.clusterId).not.toBe(lineage.clusterId);
});

test('a copy does not change the address of the original node @slow', async () => {
  const original = await nodes.start('0', { minVoters: 1 });
  const listen = original.address;
  await original.stop();
  cpSync(nodes.data('0'), nodes.data('copy'), { recursive: true });
  await newEpoch('--yes', '--copy', nodes.data('copy'));
  const log = captureLog();
  await nodes.start('0', { ...log.options, listen });
  const copy = await nodes.start('copy');
  const client = await nodes.client(copy);
  const listAddresses = async () => [
    ...(await client.admin.members()).membership.addresses.values(),
  ];
  await until(async () => (await listAddresses()).includes(copy.address), 'the copy has moved');
  expect(log.text()).not.toContain('setAddress');
});

test.each([
  [['--force'], '--force needs --backup'],
  [['--force', '--copy'], '--force is for the real cluster, and --copy for a copy'],
  [['--after-epoch', '2'], '--after-epoch needs --force'],
  [['--force', '--after-epoch', 'two'], '--after-epoch needs a number, not "two"'],
])('rejects %j', async (args, reason) => {
  const outcome = await newEpoch(...args, nodes.folder).catch((error) => ({
    errors: error.message,
  }));
  expect(outcome.errors).toContain(reason);
});

test('two survivors that use the same backup store start different epochs @slow', async () => {
  await stopAll(await nodes.voters(2));
  const directory = nodes.data('the store');
  mkdirSync(directory);
  await initStore({ store: await openStore(directory), key: null }, true);
  const dryRun = await newEpoch('--backup', directory, nodes.data('0'));
  const command = `doozerd new-epoch --yes --backup '${directory}' ${nodes.data('0')}`;
  expect(dryRun.output).toContain(`no epoch was started; run "${command}" to start it`);
  expect(dryRun.output).not.toContain('NOT CHECKED');
  const begin = (name: string) => newEpoch('--yes', '--backup', directory, nodes.data(name));
  expect((await begin('0')).output).toMatch(/^becomes {3}epoch 2 /m);
  expect((await begin('1')).output).toMatch(/^becomes {3}epoch 3 /m);
  const planAfter = (epoch) =>
    newEpoch('--force', '--after-epoch', epoch, '--backup', directory, nodes.data('0'));
  expect((await planAfter('9')).errors).toContain("lacks the successor's epoch 9");
});

test('if the backup is ahead of the directory, suggests restoring the end of the same epoch, not a successor @slow', async () => {
  const [node] = await nodes.voters(1);
  const { lineage } = await (await nodes.client(node!)).admin.members();
  await stopAll([node!]);
  const directory = nodes.data('the store');
  mkdirSync(directory);
  const backupStore = { store: await openStore(directory), key: null };
  await initStore(backupStore, true);
  const fakeCluster = new FakeLogCluster(new FakeClock());
  for (let i = 0; i < 200; i++) fakeCluster.set('/a', `${i}`);
  const { appliedIndex: index, revision } = fakeCluster.state;
  await storeFullCopy(backupStore, lineage!, fakeCluster.state, {
    wallMs: 1,
    entryHash: noHash,
    isRestored: false,
  });
  const about = { clusterName: 'test', address: 'b:1', isForced: true };
  for (const next of [lineage!, { ...lineage!, epoch: 2, epochId: 'E' }]) {
    await claimEpoch(backupStore, { ...about, lineage: next, index, revision });
    await recordEpochOutcome(backupStore, next, true);
  }
  const { errors } = await newEpoch('--yes', '--backup', directory, nodes.data('0'));
  expect(errors).toContain(`--cluster test --replace --at ${revision}`);
});

test('changes nothing while another member responds or a node is using the directory @slow', async () => {
  const [first, second, third] = await nodes.voters(3);
  const running = await newEpoch('--yes', nodes.data('0'));
  expect(running).toMatchObject({ status: 2, output: '' });
  expect(running.errors).toMatch(/a node is running on/);
  await stopAll([first, third]);
  const refused = await newEpoch('--yes', nodes.data('0'));
  expect(refused).toMatchObject({ status: 2, output: '' });
  expect(refused.errors).toContain(`other members are running: ${second.address} (`);
  expect((await newEpoch(nodes.data('0'))).output).toMatch(
    /ANSWERS: .*; stop the members that respond, then run "doozerd new-epoch --yes/s,
  );
  const back = await nodes.start('0');
  const client = await nodes.client(back, second);
  await client.set('/goes-on', 'x', { ifAbsent: true });
  expect(await client.revision()).toBeLessThan(1000);
});

test('rejects an empty or missing directory with a reason', async () => {
  const missing = await newEpoch('--yes', nodes.data('missing'));
  expect(missing).toMatchObject({ status: 2, output: '' });
  expect(missing.errors).toMatch(/"\S+missing" as a data directory: it does not exist/);
  const empty = await newEpoch('--yes', nodes.folder);
  expect(empty).toMatchObject({ status: 2, output: '' });
  expect(empty.errors).toMatch(
    /Cannot start a new epoch from this data directory: no node has ever used it/,
  );
});
