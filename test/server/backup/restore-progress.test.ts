import { expect, test } from 'vitest';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { BackupSearch, restoreCluster } from '../../../src/server/lifecycle/auto-restore.ts';
import { idOf } from '../../support/cluster.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { createBackupFixture } from './fixture.ts';

test('an automatic restore from a slow store logs each step, and stops logging when it ends', async () => {
  const { clock, fakeCluster, store, backupStore, copied } = await createBackupFixture();
  await copied(1);
  const origin = { wallMs: 1, entryHash: new Uint8Array(32), isRestored: true };
  await storeFullCopy(backupStore, fakeCluster.lineage, fakeCluster.state, origin);
  store.fault = async (call, name) => {
    if (call === 'list' || !name.endsWith('/000000')) return null;
    await new Promise((resolve) => clock.after(12_000, resolve));
    return call === 'create' ? 'refused' : null;
  };
  const steps = [];
  const logger = { ...silentLogger, info: ({ step }) => step && steps.push(step) };
  const random = { bytes: (count) => new Uint8Array(count) };
  const env = { clock, random, backup: { backupStore: async () => backupStore } };
  const { signal } = new AbortController();
  const options = { clusterName: 'prod' };
  const deps = { address: 'a:1', logger, options, env, stopping: signal };

  const found = new BackupSearch({ deps, nodeId: idOf('N') }, signal).poll();
  await clock.advance(60_000);
  expect(steps.splice(0)).toEqual(Array(2).fill('downloading chunk 1 of 1 of the full copy'));

  const ended = restoreCluster(await found, deps, { nodeId: idOf('N') });
  await clock.advance(60_000);
  await ended;
  expect(steps).toEqual(Array(2).fill('uploading chunk 1 of the new full copy'));
});
