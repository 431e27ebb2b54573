import { expect, test } from 'vitest';
import { until } from '../../support/until.ts';
import { startProgram } from '../program.ts';
import {
  acceptsWrites,
  allKeys,
  etcdctl,
  expectSameKeys,
  needsEtcd,
  startMirror,
  startRealEtcd,
  startSourceNode,
} from './support.ts';

needsEtcd('loses no write, event or lease', async () => {
  const etcd = await startRealEtcd();
  const { client, follow, node, run } = await startMirror(etcd);
  const follower = await follow();
  let [acknowledged, writing] = [0, null];
  const write = async () => {
    for (;;) acknowledged = (await etcd.client.put(`/k/${acknowledged % 9}`, '')).header.revision;
  };
  await etcd.client.put('/first', '');
  const { output, status } = await run('--cut-over --yes --json', (line) => {
    if (!line.includes('The plan')) return;
    // This lease has no key, and is granted after the leases were last copied.
    etcdctl(etcd.address, 'lease grant 60');
    writing = write().catch((error) => error);
  });
  expect(status).toBe(0);
  expect((await writing).message).toMatch(/corrupt cluster|space exceeded/);
  await expectSameKeys(etcd.client, client);
  const { revision } = JSON.parse(output);
  expect(revision).toBe(Math.max(2, acknowledged));
  const [{ id }] = (await etcd.client.call('leaseLeases')).leases;
  expect((await client.put('/next', '', id)).header.revision).toBe(revision + 1);
  expect((await fetch(`http://${node.address}/health`)).status).toBe(200);
  const watch = client.stream('watch').send({ createRequest: { ...allKeys, startRevision: 2 } });
  await watch.next();
  expect((await watch.next()).events[0].kv.key).toBe('/first');

  await follower.says('renewing 1 lease');
  expect((await run('--cut-over')).output).toContain('an earlier command completed the cut-over');
  expect((await run('--abort')).errors).toContain('doozer accepts writes, so etcd must not');
  // A client that has not moved can raise this alarm, with a put that exceeds etcd's quota.
  await etcd.client.call('alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberId: 1n });
  expect(await acceptsWrites(etcd.client)).toBe(false);
});

needsEtcd('leaves etcd writable after a refusal, an interruption or a failed check', async () => {
  const etcd = await startRealEtcd();
  const { client, follow, run } = await startMirror(etcd);
  await (await follow()).stop();
  const expectFailure = async (
    step: string,
    action: (terminal) => unknown,
    message: string,
    flags = ' --yes',
  ) => {
    const { errors } = await run(
      `--cut-over${flags}`,
      (line, terminal) => line.startsWith(step) && action(terminal),
    );
    expect(errors, step).toContain(message);
    expect(errors, step).toContain(
      'etcd accepts writes, and this command has not opened the mirror',
    );
    expect([await acceptsWrites(etcd.client), await acceptsWrites(client)], step).toEqual([
      true,
      false,
    ]);
  };
  await expectFailure('The mirror equals', () => {}, 'add --yes', '');
  for (const step of [
    'comparing',
    'stopping writes',
    'copying the last',
    'copying the leases',
    'verifying',
  ])
    await expectFailure(step, (terminal) => terminal.receive('SIGINT'), 'interrupted');
  await expectFailure(
    'verifying',
    () => etcdctl(etcd.address, 'alarm disarm'),
    'etcd still accepts writes',
  );
  await expectFailure('verifying', () => etcdctl(etcd.address, 'role add late'), 'users or roles');
});

needsEtcd(
  'never lets both sides accept writes when a command is paused, killed or aborted',
  async () => {
    const etcd = await startRealEtcd();
    const [mirror, rival] = await Promise.all([startMirror(etcd), startMirror(etcd)]);
    for (const each of [mirror, rival]) await (await each.follow()).stop();
    const readWritable = () =>
      Promise.all([etcd, mirror, rival].map(({ client }) => acceptsWrites(client)));
    // The process stops itself as it announces the last step, before it can send anything.
    const hook = `import fs from 'node:fs'; const write = fs.writeSync;
    fs.writeSync = (...args) => { const count = write(...args);
      if (String(args[1]).startsWith('opening')) process.kill(process.pid, 'SIGSTOP'); return count; };`;
    const env = {
      ...mirror.env,
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hook)}`,
    };
    const startPaused = async () => {
      const program = startProgram(['doozer', 'etcd', 'import', '--cut-over', '--yes'], { env });
      await until(() => program.said.errors.includes('opening'));
      expect(await readWritable()).toEqual([false, false, false]);
      return program;
    };

    const paused = await startPaused();
    expect((await rival.run('--cut-over --yes')).errors).toContain(
      'an alarm that is not from this mirror',
    );
    expect((await rival.run('--abort')).errors).toContain('an alarm that is not from this mirror');
    expect((await mirror.run('--cut-over --abort')).status).toBe(0);
    await etcd.client.put('/after-abort', '');
    paused.child.kill('SIGCONT');
    expect((await paused.exit).code).toBe(2);
    expect(await readWritable()).toEqual([true, false, false]);

    (await startPaused()).child.kill('SIGKILL');
    await (await rival.follow()).says('another cluster has replaced it');
    expect((await mirror.run('--cut-over --yes')).status).toBe(0);
    expect(await readWritable()).toEqual([false, true, false]);
    await expectSameKeys(etcd.client, mirror.client);
  },
);

needsEtcd.for([
  ['a put', ['put /a 1', 'put /a 2'], 'PUT /a 3 after 2'],
  ['a delete', ['put /a 1', 'del /a'], 'DELETE /a 3 after 2'],
  ['no write', [], 'PUT /later 2 after 0'],
])('resumes a watch that began on a quiet etcd after %s', async ([, writes, first]) => {
  const etcd = await startRealEtcd();
  for (const line of writes) etcdctl(etcd.address, line);
  const { client, follow, run } = await startMirror(etcd);
  await follow();
  await etcd.client.put('/later', '');
  expect((await run('--cut-over --yes')).status).toBe(0);
  // Go's client resumes at the revision in the header of the watch's creation.
  const createRequest = { ...allKeys, startRevision: 1 + writes.length, prevKv: true };
  const watch = client.stream('watch').send({ createRequest });
  await watch.next();
  const [{ kv, prevKv, type }] = (await watch.next()).events;
  expect(`${type} ${kv.key} ${kv.modRevision} after ${prevKv?.modRevision ?? 0}`).toBe(first);
});

test('warns of jobs that disarm alarms, and of a value that the nodes would reject @slow', async () => {
  const raised = { server: { limits: { etcdRequestBytesMax: 3_000_000 } } };
  const source = await startSourceNode({}, raised);
  const warning = /Warning: the key "\/large" has .*--etcd-max-request-size/;
  for (const [bytes, overrides, warns] of [
    [1_580_000, {}, true],
    [2_900_000, {}, true],
    [2_900_000, raised, false],
  ]) {
    await source.client.call('put', { key: '/large', value: new Uint8Array(bytes) });
    const { follow, run } = await startMirror(source, {}, overrides);
    await (await follow()).stop();
    const { errors } = await run('--cut-over');
    expect(errors).toContain('stop every job that disarms alarms');
    expect(warning.test(errors), errors).toBe(warns);
  }
});

test('does not open the mirror if the source refuses the alarm', async () => {
  const source = await startSourceNode();
  const { client, follow, run } = await startMirror(source);
  await (await follow()).stop();
  expect((await run('--cut-over --yes')).errors).toContain('raises and clears alarms itself');
  expect(await acceptsWrites(client)).toBe(false);
});
