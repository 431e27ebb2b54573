// @slow
import { afterEach, expect, test } from 'vitest';
import { eventually } from '../../support/until.ts';
import { sampleValue } from './support/disk-values.ts';
import { TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const options = { catchUpLogBytes: 10_000, minVoters: 1, wal: { valueCacheBytes: 8192 } };
const count = 40;
const only = ({ address }) => nodes.clientWith({ addresses: [address], onlyThese: true });

async function fill(daemon) {
  const client = await only(daemon);
  for (let i = 0; i < count; i++) await client.set(`/data/${i}`, sampleValue(i, 8000));
}

async function expectFile(daemon, i) {
  const client = await only(daemon);
  await eventually(async () => {
    const { body } = await client.get(`/data/${i}`, { local: true });
    expect(Buffer.compare(body, sampleValue(i, 8000))).toBe(0);
  });
}

test('a restarted member applies its committed log before it has a leader', async () => {
  const members = await nodes.voters(3, options);
  await fill(members[0]);
  await Promise.all(members.map((member) => member.stop(true)));
  await expectFile(await nodes.start('0', { ...options, listen: members[0].address }), count / 2);
});

test('a restarted node and replica serve a log that they did not load', async () => {
  const first = await nodes.start('a', options);
  const replicaOptions = { ...options, attach: [first.address], isReplica: true };
  const replica = await nodes.start('r', replicaOptions);
  await fill(first);
  await expectFile(replica, count - 1);
  await Promise.all([first.stop(), replica.stop()]);
  await expectFile(await nodes.start('r', replicaOptions), count - 1);

  const restarted = await nodes.start('a', { ...options, listen: first.address });
  await expectFile(restarted, count - 1);
  await expectFile(await nodes.start('b', { ...options, attach: [first.address] }), 0);
});
