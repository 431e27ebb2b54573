// @slow
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { newestVersion } from '../../src/core/tree/index.ts';
import { createBackupFixture } from '../server/backup/fixture.ts';
import { Sandbox } from './support.ts';

it('a restore refuses a later behaviour version, and leaves no data directory', async () => {
  const { copied, fakeCluster, store } = await createBackupFixture();
  fakeCluster.write({ kind: 'raiseVersion', behaviourVersion: newestVersion });
  await copied(1);
  fakeCluster.write({ kind: 'raiseVersion', behaviourVersion: newestVersion + 1 });
  await copied(1);
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  for (const name of store.objects.keys()) {
    mkdirSync(dirname(sandbox.path('store', name)), { recursive: true });
    writeFileSync(sandbox.path('store', name), await store.read(name));
  }
  const result = await sandbox.run('current', 'doozerd restore data -from store -c prod');
  const reason = `starts behaviour version ${newestVersion + 1}`;
  expect(result).toMatchObject({ code: 1, err: expect.stringContaining(reason) });
  expect(() => sandbox.read('data/node')).toThrow('ENOENT');
});
