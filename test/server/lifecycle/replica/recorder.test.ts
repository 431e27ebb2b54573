// @slow
import { expect, test } from 'vitest';
import { createReplica } from '../../../../sim/replicas.ts';
import { limits } from '../../../../src/base/index.ts';
import { readReplicaRecords } from '../../../../src/server/api/rpc/index.ts';
import { ScriptedCluster } from '../../../sim/by-hand.ts';

async function setUp() {
  const scripted = await ScriptedCluster.of(3);
  const replica = createReplica(scripted.cluster, 'X', () => {});
  const view = () => scripted.cluster.findLeader().node.view();
  const list = () => readReplicaRecords(view()).records;
  const start = async () => {
    replica.start(['b:1']);
    await scripted.until(() => replica.isUp);
    await scripted.pass(3000);
  };
  return { scripted, replica, list, start, view };
}

test('a replica keeps one record through a crash, the loss of its data and a dismissal', async () => {
  const { list, replica, scripted, start } = await setUp();
  await start();
  const first = { id: replica.node.id, address: 'x:1' };
  replica.kill();
  await scripted.pass(5000);
  expect(list()).toEqual([first]);

  replica.loseDataDirectory();
  await start();
  const second = { id: replica.node.id, address: 'x:1' };
  expect(second.id).not.toBe(first.id);
  expect(list()).toEqual([second]);

  await scripted.done(scripted.client.delete(`/ctl/replicas/${second.id}`));
  await scripted.pass(3000);
  expect(list()).toEqual([second]);
});

test('a clean stop deletes the record, also after a change of source', async () => {
  const { list, replica, scripted, start } = await setUp();
  await start();
  scripted.stop('B');
  await scripted.pass(10_000);
  replica.terminate();
  await scripted.until(() => replica.state === 'down');
  expect(list()).toEqual([]);
});

test('a replica that is cut off stops, and leaves its record', async () => {
  const { list, replica, scripted, start } = await setUp();
  await start();
  for (const at of ['a:1', 'b:1', 'c:1']) scripted.cluster.net.block('x:1', at);
  replica.terminate();
  await scripted.pass(limits.replicaWithdrawMs + 2000);
  expect([replica.state, list().length]).toEqual(['down', 1]);
});

test.each([
  ['is full', Array.from({ length: limits.replicaRecordsMax }, (_, i) => `/ctl/replicas/${i}`)],
  ['is a file', ['/ctl/replicas']],
])('a replica writes nothing if the directory %s', async (_, paths) => {
  const { replica, scripted, start, view } = await setUp();
  await scripted.done(Promise.all(paths.map((path) => scripted.client.set(path, ''))));
  await start();
  expect(view().files.has(`/ctl/replicas/${replica.node.id}`)).toBe(false);
  expect(view().files.has('/ctl/err')).toBe(false);
});
