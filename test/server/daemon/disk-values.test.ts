// @slow
import { existsSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { get, put, when } from '../../../src/client/connect/index.ts';
import { eventually, until } from '../../support/until.ts';
import {
  blockingReads,
  damage,
  padUntilCompacted,
  readMetric,
  sampleValue,
  shortLog,
  tinyValueCache,
  valueFileBytes,
  valueFiles,
} from './support/disk-values.ts';
import { runOfflineCommand, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const options = { ...tinyValueCache, snapshotEveryBytes: 50_000, catchUpLogBytes: 0, minVoters: 1 };
const count = 100;
const only = ({ address }) => nodes.clientWith({ addresses: [address], onlyThese: true });
const snapshotsWritten = (daemon) => readMetric(daemon, 'doozer_snapshots_written_total');
const check = async (name) =>
  JSON.parse((await runOfflineCommand('check', '--json', nodes.data(name))).output);
const times = (length, run) => Promise.all(Array.from({ length }, (_, i) => run(i)));
const fill = (client) => times(count, (i) => client.set(`/data/${i}`, sampleValue(i)));
const expectData = (client) =>
  times(count, async (i) => {
    const { body } = await client.get(`/data/${i}`);
    expect(Buffer.compare(body, sampleValue(i)), `file ${i}`).toBe(0);
  });

/** Waits for a snapshot that has at least the first half of the data. */
async function awaitSnapshot(daemon) {
  await (await only(daemon)).revision();
  await until(
    async () => (await readMetric(daemon, 'doozer_log_tail_bytes')) < 60_000,
    'a snapshot',
  );
}

test('a node whose data fits into the cache writes no value files', async () => {
  await fill(await only(await nodes.start('a', { snapshotEveryBytes: 50_000 })));
  expect(existsSync(join(nodes.data('a'), 'values'))).toBe(false);
});

test('values leave the memory and the snapshots, and survive a new epoch', async () => {
  const first = await nodes.start('a', options);
  await fill(await only(first));
  await awaitSnapshot(first);
  expect(await readMetric(first, 'doozer_value_cache_bytes')).toBeLessThanOrEqual(8192);
  await first.stop();
  const { verdict, snapshots } = await check('a');
  expect(verdict).toBe('sound');
  expect(snapshots[0].bytes).toBeLessThan(20_000);
  expect(await runOfflineCommand('new-epoch', '--yes', nodes.data('a'))).toMatchObject({
    status: 0,
  });
  await expectData(await only(await nodes.start('a', { ...options, listen: first.address })));
});

test('a new member and a node without a disk receive a snapshot with all values', async () => {
  const first = await nodes.start('a', { ...options, wal: { ...options.wal, readableBytes: 0 } });
  await fill(await only(first));
  await awaitSnapshot(first);
  const attach = [first.address];
  const second = await nodes.start('b', { ...options, attach });
  await expectData(await only(second));
  await expectData(await only(await nodes.start('c', { attach, dataDirectory: null })));
  await second.stop();
  expect(valueFileBytes(nodes.data('b'))).toBeGreaterThan(count * 1500);
  await expectData(await only(await nodes.start('b', { ...options, listen: second.address })));
});

test('every node applies a comparison and a read of evicted values without blocking', async ({
  onTestFinished,
}) => {
  // Only the first value of each command is loaded in advance.
  const spy = vi.spyOn(limits, 'applyValueBytesMax', 'get').mockReturnValue(1);
  onTestFinished(() => spy.mockRestore());
  const daemons = await nodes.voters(2, options);
  const client = await only(daemons[0]);
  await fill(client);
  await Promise.all(daemons.map(awaitSnapshot));
  const outcomes = await Promise.all(
    [0, 1, 2].map((i) =>
      client.transact({
        compares: [
          when.value(`/data/${i}`, '=', sampleValue(i === 1 ? 7 : i)),
          when.value(`/data/${20 + i}`, '=', sampleValue(20 + i)),
        ],
        ifTrue: [put(`/copy/${i}`, 'yes'), get(`/data/${10 + i}`)],
      }),
    ),
  );
  expect(outcomes.map(({ succeeded }) => succeeded)).toEqual([true, false, true]);
  // This one pauses after its first write, and is then refused.
  const ifTrue = [put('/undone', ''), get('/data/30'), get('/data/31'), put('/data/0/child', '')];
  await expect(client.transact({ compares: [], ifTrue })).rejects.toThrow('Operation 4');
  for (const daemon of daemons) {
    expect(await (await only(daemon)).get('/undone')).toBeNull();
    expect(await (await only(daemon)).get('/copy/2')).not.toBeNull();
    expect(await blockingReads(daemon)).toBe(0);
    expect(await readMetric(daemon, 'doozer_value_reads_total')).toBeGreaterThan(0);
  }
});

test('a member finds a flipped bit and a missing file without a request, and repairs them', async () => {
  const [first, victim] = await nodes.voters(2, options);
  await fill(await only(first));
  await awaitSnapshot(victim);
  await victim.stop();
  damage(nodes.data('1'), sampleValue(50));
  const [removed] = valueFiles(nodes.data('1'));
  const removedCount = Math.floor(statSync(removed).size / sampleValue(0).length);
  rmSync(removed);
  const problem = { file: expect.stringMatching(/^values/) };
  expect(await check('1')).toMatchObject({ verdict: 'damaged', problems: [problem, problem] });
  const wal = { ...options.wal, valueScrubIntervalMs: 0 };
  const restarted = await nodes.start('1', { ...options, wal, listen: victim.address });
  await until(
    async () => (await readMetric(restarted, 'doozer_values_repaired_total')) > removedCount,
    'both repairs',
  );
  await expectData(await only(restarted));
  await until(async () => (await snapshotsWritten(restarted)) >= 1, 'the snapshot is replaced');
});

test('a replica repairs a damaged value from its source', async () => {
  const member = await nodes.start('a', options);
  await fill(await only(member));
  await awaitSnapshot(member);
  const wal = { ...options.wal, valueScrubIntervalMs: 0 };
  const replica = await nodes.start('r', {
    ...options,
    wal,
    isReplica: true,
    attach: [member.address],
  });
  await awaitSnapshot(replica);
  damage(nodes.data('r'), sampleValue(20));
  await until(async () => (await readMetric(replica, 'doozer_values_repaired_total')) > 0);
  await expectData(await only(replica));
});

test("a replica loads its data again if its source's snapshot lacks the damaged value", async () => {
  const member = await nodes.start('a', { minVoters: 1 });
  // This makes the member write its only snapshot.
  for await (const _ of (await (await only(member)).admin.state()).pieces);
  const wal = { ...options.wal, ...shortLog, valueScrubIntervalMs: 0 };
  const replica = await nodes.start('r', {
    ...options,
    wal,
    isReplica: true,
    attach: [member.address],
  });
  await fill(await only(member));
  await padUntilCompacted(await only(replica), [nodes.data('r')], sampleValue(20));
  damage(nodes.data('r'), sampleValue(20));
  await until(() => existsSync(join(nodes.data('r'), 'aside')), 'the data is set aside');
  await eventually(async () => expectData(await only(replica)));
});

test('an idle node frees the space of deleted values, also in files that hold live ones', async () => {
  const daemon = await nodes.start('a', {
    ...tinyValueCache,
    historyRevisions: 1,
    eventSeconds: 0,
  });
  const client = await only(daemon);
  await times(2 * count, (i) =>
    i % 2 === 0
      ? client.set(`/data/${i / 2}`, sampleValue(i / 2))
      : client.set(`/old/${i}`, new Uint8Array(10_000)),
  );
  await until(
    () =>
      existsSync(join(nodes.data('a'), 'values')) &&
      valueFileBytes(nodes.data('a')) > count * 10_000,
    'the values are written',
  );
  await client.deleteTree('/old');
  await until(() => valueFileBytes(nodes.data('a')) < 2 * count * 2000, 'the space is free');
  await daemon.stop();
  await expectData(await only(await nodes.start('a', { ...options, listen: daemon.address })));
});
