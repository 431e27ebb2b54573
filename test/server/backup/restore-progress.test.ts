import { expect, test } from 'vitest';
import { storeFull } from '../../../src/server/backup/full-copy.ts';
import { BackupSearch, comeBack } from '../../../src/server/lifecycle/returning.ts';
import { idOf } from '../../support/cluster.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { stage } from './stage.ts';

test('an automatic restore from a slow store logs each step, and stops logging when it ends', async () => {
  const { clock, living, store, vault, copied } = await stage();
  await copied(1);
  const origin = { wallMs: 1, entryHash: new Uint8Array(32), isRestored: true };
  await storeFull(vault, living.lineage, living.state, origin);
  store.fault = async (call, name) => {
    if (call === 'list' || !name.endsWith('/000000')) return null;
    await new Promise((resolve) => clock.after(12_000, resolve));
    return call === 'create' ? 'refused' : null;
  };
  const steps = [];
  const logger = { ...silentLogger, info: ({ step }) => step && steps.push(step) };
  const random = { bytes: (count) => new Uint8Array(count) };
  const world = { clock, random, backup: { vault: async () => vault } };
  const { signal } = new AbortController();
  const options = { clusterName: 'prod' };
  const life = { address: 'a:1', logger, options, world, stopping: signal };

  const found = new BackupSearch({ life, nodeId: idOf('N') }, signal).look();
  await clock.advance(60_000);
  expect(steps.splice(0)).toEqual(Array(2).fill('downloading chunk 1 of 1 of the full copy'));

  const ended = comeBack(await found, life, { nodeId: idOf('N') });
  await clock.advance(60_000);
  await ended;
  expect(steps).toEqual(Array(2).fill('uploading chunk 1 of the new full copy'));
});
