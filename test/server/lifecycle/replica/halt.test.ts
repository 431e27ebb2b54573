import { expect, onTestFinished, test, vi } from 'vitest';
import { createReplica } from '../../../../sim/replicas.ts';
import { EtcdEnabler } from '../../../../src/server/autopilot/index.ts';
import { ReplicaInstance } from '../../../../src/server/lifecycle/index.ts';
import { ScriptedCluster } from '../../../sim/by-hand.ts';

test('a replica that halts stops trying to enable the etcd API', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const script = await ScriptedCluster.of(1);
  const { start } = ReplicaInstance;
  vi.spyOn(ReplicaInstance, 'start').mockImplementation((deps) =>
    start({ ...deps, options: { ...deps.options, etcdAdvertisedUrls: ['http://x:2'] } }),
  );
  vi.spyOn(EtcdEnabler.prototype, 'start').mockResolvedValue();
  const stop = vi.spyOn(EtcdEnabler.prototype, 'stop');
  const onExit = vi.fn();
  const replica = createReplica(script.cluster, 'X', onExit);
  replica.start(['a:1']);
  await script.until(() => replica.isUp);
  expect(stop).not.toHaveBeenCalled();

  replica.disk.failNext('sync');
  await script.write('w');
  await script.until(() => onExit.mock.calls.length > 0);
  expect(onExit.mock.calls[0]?.[0]).toMatchObject({ code: 'ERR_DISK_FAILED' });
  expect(stop).toHaveBeenCalled();
});
