import { expect, test } from 'vitest';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { createSearch } from '../lifecycle/restore/search-support.ts';
import { createBackupFixture } from './fixture.ts';

test('an automatic restore from a slow store logs each step, and stops logging when it ends', async () => {
  const { clock, fakeCluster, store, backupStore, copied } = await createBackupFixture();
  await copied(1);
  const origin = { wallMs: 1, entryHash: new Uint8Array(32), isRestored: true };
  await storeFullCopy(backupStore, fakeCluster.lineage, fakeCluster.state, origin);
  store.chooseFault = async (call, name) => {
    if (call === 'list' || !name.endsWith('/000000')) return null;
    await new Promise((resolve) => clock.after(12_000, resolve));
    return call === 'create' ? 'refused' : null;
  };
  const steps = [];
  const logger = { ...silentLogger, info: ({ step }) => step && steps.push(step) };
  const result = createSearch({ clock, backupStore }, { logger, restoreWaitMs: 10_000 }).restore();
  await clock.advance(120_000);
  expect(await result).toMatchObject({ kind: 'wait', needsOperator: true });
  expect(steps).toEqual([
    ...Array(2).fill('downloading chunk 1 of 1 of the full copy'),
    ...Array(2).fill(expect.stringMatching(/^waiting \d+ s in case the cluster is still running/)),
    ...Array(2).fill('uploading chunk 1 of the new full copy'),
  ]);
});

test('a restore reads 16 small increments at once', async () => {
  const { store, copied, restored } = await createBackupFixture();
  await copied(60);
  let [openCount, openCountMax] = [0, 0];
  store.chooseFault = async () => {
    openCountMax = Math.max(openCountMax, ++openCount);
    await Promise.resolve();
    openCount--;
    return null;
  };
  await restored();
  expect(openCountMax).toBe(16);
});
