import { expect } from 'vitest';
import { until } from '../../support/until.ts';
import { acceptsWrites, etcdctl, needsEtcd, startMirror, startRealEtcd } from './support.ts';

async function cutOver(flags: string, prepare = async (_client): Promise<unknown> => null) {
  const etcd = await startRealEtcd();
  await prepare(etcd.client);
  const mirror = await startMirror(etcd);
  const follower = await mirror.follow(flags);
  expect((await mirror.run('--cut-over --yes')).status).toBe(0);
  const disarm = async (type: string) => {
    const { alarms } = await etcd.client.call('alarm', { action: 'GET' });
    const found = alarms.find(({ alarm }) => alarm === type);
    await etcd.client.call('alarm', { action: 'DEACTIVATE', ...found });
  };
  return { ...mirror, etcd, follower, disarm };
}

needsEtcd('restores the fence, and reports the writes that got through', async () => {
  const { client, disarm, etcd, follower, run } = await cutOver('--guard');
  const countRestored = () => follower.terminal.errors.split('the fence is restored').length - 1;
  await follower.says('guarding the fence');
  for (const [index, type] of ['NOSPACE', 'CORRUPT'].entries()) {
    await disarm(type);
    await until(() => countRestored() > index);
    expect(await acceptsWrites(etcd.client), type).toBe(false);
  }
  expect(follower.terminal.errors).not.toContain('doozer lacks');

  for (const line of ['alarm disarm', 'put /lost 1', 'del /lost']) etcdctl(etcd.address, line);
  await follower.says('etcd has accepted 2 writes that doozer lacks');
  await follower.says('revision 2: put "/lost"\n  revision 3: delete "/lost"');
  await until(async () => !(await acceptsWrites(etcd.client)));
  for (let round = 0; round < 2; round++) {
    expect(await run('--cut-over')).toMatchObject({
      status: 2,
      errors: expect.stringContaining('etcd has accepted writes since, up to revision 3'),
    });
    // The second round finds doozer at the same revision, with other keys.
    for (const key of ['/a', '/b']) await client.put(key, '');
  }
  await etcd.stop();
  await follower.says('cannot verify that etcd rejects writes');
  expect((await follower.stop()).status).toBe(1);
});

needsEtcd('exits without --guard, and finds a fence that was damaged since', async () => {
  const { disarm, etcd, follower, run } = await cutOver('', (client) => client.put('/a', ''));
  expect(await follower.ended).toMatchObject({
    status: 0,
    errors: expect.stringContaining('nothing guards the fence from now on'),
  });
  await disarm('NOSPACE');
  expect(await run('--follow')).toMatchObject({
    status: 1,
    errors: expect.stringContaining('etcd is at revision 2; if --cut-over printed a lower one'),
  });
  expect(await acceptsWrites(etcd.client)).toBe(false);
  etcdctl(etcd.address, 'alarm disarm');
  expect((await run('--follow --guard')).errors).toContain('both accept writes, so stop etcd now');
});

needsEtcd('fails if it cannot restore the fence because doozer is down', async () => {
  const { etcd, follower, node } = await cutOver('--guard');
  await follower.says('guarding the fence');
  await node.daemon.stop();
  etcdctl(etcd.address, 'alarm disarm');
  await follower.says('cannot restore the fence, so stop etcd');
  expect((await follower.stop()).status).toBe(1);
});
