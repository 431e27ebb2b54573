import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { get, put, when } from '../../../src/client/connect/index.ts';
import { until } from '../../support/until.ts';
import {
  blockingReads,
  readMetric,
  sampleValue,
  tinyValueCache,
  valueFileBytes,
  valueFiles,
} from './support/disk-values.ts';
import { runOfflineCommand, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const options = { ...tinyValueCache, snapshotEveryBytes: 50_000, logKeptBytes: 0, minVoters: 1 };
const count = 100;
const only = ({ address }) => nodes.clientWith({ addresses: [address], onlyThese: true });
const snapshotsWritten = (daemon) => readMetric(daemon, 'doozer_snapshots_written_total');

async function fill(client, round = 0) {
  for (let i = 0; i < count; i++)
    await client.set(`/data/${i}`, sampleValue(round * count + i), -1);
}

async function expectData(client, round = 0) {
  for (let i = 0; i < count; i++) {
    const { body } = await client.get(`/data/${i}`);
    expect(Buffer.compare(body, sampleValue(round * count + i)), `file ${i}`).toBe(0);
  }
}

/** Flips a bit of a value in the file that holds it. */
function damage(directory, value) {
  for (const file of valueFiles(directory)) {
    const bytes = readFileSync(file);
    const at = bytes.indexOf(value);
    if (at === -1) continue;
    bytes[at + 100] ^= 1;
    return writeFileSync(file, bytes);
  }
  throw new Error('the value is not on disk');
}

test('a node whose data fits into the cache writes no value files', async () => {
  await fill(await only(await nodes.start('a', { snapshotEveryBytes: 50_000 })));
  expect(existsSync(join(nodes.data('a'), 'values'))).toBe(false);
});

test('values leave the memory and the snapshots, and survive a restart', async () => {
  const first = await nodes.start('a', options);
  await fill(await only(first));
  await until(async () => (await snapshotsWritten(first)) >= 2, 'two snapshots');
  expect(await readMetric(first, 'doozer_value_cache_bytes')).toBeLessThanOrEqual(8192);
  await first.stop();
  const { output } = await runOfflineCommand('check', '--json', nodes.data('a'));
  expect(JSON.parse(output)).toMatchObject({ verdict: 'sound' });
  expect(JSON.parse(output).snapshots[0].bytes).toBeLessThan(20_000);
  await expectData(await only(await nodes.start('a', { ...options, listen: first.address })));
});

test('a new member and a node without a disk receive a snapshot with all values', async () => {
  const first = await nodes.start('a', { ...options, wal: { ...options.wal, readableBytes: 0 } });
  await fill(await only(first));
  await until(async () => (await snapshotsWritten(first)) >= 2, 'two snapshots');
  const attach = [first.address];
  const second = await nodes.start('b', { ...options, attach });
  await expectData(await only(second));
  await expectData(await only(await nodes.start('c', { attach, dataDirectory: null })));
  await second.stop();
  expect(valueFileBytes(nodes.data('b'))).toBeGreaterThan(count * 1500);
  await expectData(await only(await nodes.start('b', { ...options, listen: second.address })));
});

test('every node applies a comparison and a read of evicted values without blocking', async () => {
  const daemons = await nodes.voters(3, options);
  const client = await only(daemons[0]);
  await fill(client);
  const outcomes = await Promise.all(
    [0, 1, 2].map((i) =>
      client.transact({
        compares: [when.value(`/data/${i}`, '=', sampleValue(i === 1 ? 7 : i))],
        ifTrue: [put(`/copy/${i}`, 'yes'), get(`/data/${10 + i}`)],
      }),
    ),
  );
  expect(outcomes.map(({ succeeded }) => succeeded)).toEqual([true, false, true]);
  for (const daemon of daemons) {
    expect(await (await only(daemon)).get('/copy/2')).not.toBeNull();
    expect(await blockingReads(daemon)).toBe(0);
    expect(await readMetric(daemon, 'doozer_value_reads_total')).toBeGreaterThan(0);
  }
});

test.each([
  ['a flipped bit', (directory) => damage(directory, sampleValue(20))],
  ['a missing file', (directory) => rmSync(valueFiles(directory)[0])],
])('a member repairs %s from a peer', async (_, harm) => {
  const daemons = await nodes.voters(3, options);
  await fill(await only(daemons[0]));
  const victim = daemons[2];
  await until(async () => (await snapshotsWritten(victim)) >= 2, 'two snapshots');
  await victim.stop();
  harm(nodes.data('2'));
  const { output } = await runOfflineCommand('check', '--json', nodes.data('2'));
  expect(JSON.parse(output)).toMatchObject({ verdict: 'damaged', problems: [{ file: /^values/ }] });
  const restarted = await nodes.start('2', { ...options, listen: victim.address });
  await expectData(await only(restarted));
  expect(await readMetric(restarted, 'doozer_values_repaired_total')).toBeGreaterThan(0);
  await until(async () => (await snapshotsWritten(restarted)) >= 1, 'the snapshot is replaced');
  await restarted.stop();
  const after = await runOfflineCommand('check', '--json', nodes.data('2'));
  expect(JSON.parse(after.output).verdict).toBe('sound');
});

test('on a single node, a damaged value fails only its own requests until it is written again', async () => {
  const daemon = await nodes.start('a', options);
  const client = await only(daemon);
  await fill(client);
  damage(nodes.data('a'), sampleValue(20));
  const corrupt = { code: 'ERR_DISK_CORRUPT' };
  const compare = {
    compares: [when.value('/data/20', '=', sampleValue(20))],
    ifTrue: [put('/x', '')],
  };
  await expect(client.transact(compare)).rejects.toMatchObject(corrupt);
  await expect(client.get('/data/20')).rejects.toMatchObject(corrupt);
  const alarm = async () =>
    (await client.health()).alarms.find(({ name }) => name === 'values-damaged');
  await until(async () => (await alarm()) !== undefined, 'the alarm');
  expect((await alarm()).cause).toContain('"/data/20"');
  await client.set('/data/20', sampleValue(20), -1);
  await expectData(client);
  await until(async () => (await alarm()) === undefined, 'the alarm clears');
});

test('overwritten values free their space, also in files that still hold live ones', async () => {
  const memoryLimits = { heapBytes: 32 * 1024 * 1024, processBytes: 1024 * 1024 * 1024 };
  const daemon = await nodes.start('a', {
    ...options,
    memoryLimits,
    historyRevisions: 1,
    eventSeconds: 0,
  });
  const client = await only(daemon);
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < count; i++) {
      await client.set(`/data/${i}`, sampleValue(round * count + i), -1);
      if (i % 20 === 0) await client.set(`/kept/${round}/${i}`, sampleValue(i), -1);
    }
  }
  const liveBytes = (count + 12 * 5) * 2000;
  await until(() => valueFileBytes(nodes.data('a')) < 2.5 * liveBytes, 'the space is free');
  await daemon.stop();
  const restarted = await only(await nodes.start('a', { ...options, listen: daemon.address }));
  await expectData(restarted, 11);
  for (let round = 0; round < 12; round++)
    expect(Buffer.compare((await restarted.get(`/kept/${round}/40`)).body, sampleValue(40))).toBe(
      0,
    );
});
