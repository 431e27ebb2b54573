// @slow
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { until } from '../../support/until.ts';
import { readMetric, sampleValue } from './support/disk-values.ts';
import { TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const options = {
  snapshotEveryBytes: 20_000,
  catchUpLogBytes: 0,
  minVoters: 1,
  wal: { segmentBytes: 64 * 1024, valueCacheBytes: 8192 },
};
const only = ({ address }) => nodes.clientWith({ addresses: [address], onlyThese: true });

/** Deletes all but the last two segments. */
function deleteOldLog(directory) {
  const segments = readdirSync(join(directory, 'log')).filter((name) => /^\d/.test(name));
  for (const name of segments.sort().slice(0, -2)) rmSync(join(directory, 'log', name));
}

test.each([
  ['the log if the data is larger', 60, () => {}, 0],
  ['a snapshot if the log is larger', 0, () => {}, 1],
  ['a snapshot if the log cannot be read', 60, deleteOldLog, 1],
])('a returning member receives %s', async (_, fileCount, harm, snapshotCount) => {
  const leader = await nodes.start('a', options);
  const member = await nodes.start('b', { ...options, attach: [leader.address] });
  const client = await only(leader);
  for (let i = 0; i < fileCount; i++) await client.set(`/data/${i}`, new Uint8Array(30_000));
  await (await only(member)).revision();
  await member.stop();
  const written = () => readMetric(leader, 'doozer_snapshots_written_total');
  const before = await written();
  let count = 0;
  const write = () => client.set('/hot', sampleValue(++count, 8000));
  while (count < 40) await write();
  await until(
    async () => (await written()) >= before + 2 || !(await write()),
    'the log in memory is compacted',
  );
  harm(nodes.data('a'));

  const returned = await nodes.start('b', { ...options, listen: member.address });
  const { body } = await (await only(returned)).get('/hot');
  expect(Buffer.compare(body, sampleValue(count, 8000))).toBe(0);
  expect(await readMetric(returned, 'doozer_snapshots_installed_total')).toBe(snapshotCount);
  if (snapshotCount === 0)
    expect(await readMetric(leader, 'doozer_entries_sent_from_disk_total')).toBeGreaterThan(0);
});
