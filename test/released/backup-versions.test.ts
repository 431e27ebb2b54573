// @slow
// A release refuses a backup exactly if it lacks its behaviour version.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { newestVersion } from '../../src/core/tree/index.ts';
import { createBackupFixture } from '../server/backup/fixture.ts';
import { BackedUpNode } from './backup-versions.ts';
import { Sandbox } from './support.ts';

it('0.3.0 and 0.4.0 refuse a backup that 0.3.0 began, once the upgrade is finished', async () => {
  const node = await BackedUpNode.create();
  await node.start('0.3.0');
  await node.client.set('/file', 'old');
  await node.backedUp();
  await node.stop();

  await node.start('current');
  const revision = await node.client.set('/file', 'before');
  await node.backedUp();
  expect(await node.get('0.3.0', '/file')).toMatchObject({ code: 0, out: 'before' });
  await node.client.admin.finishUpgrade();
  await node.client.set('/file', 'after');
  await node.enableAuth();
  await node.stop();

  await node.expectRefusedBy('0.3.0');
  await node.expectRefusedBy('0.4.0');
  expect(await node.get('current', '/file')).toMatchObject({ code: 0, out: 'after' });

  // The way back that docs/operations/upgrade.md describes.
  expect(await node.restore('current', 'back', ` -at ${revision}`)).toMatchObject({ code: 0 });
  node.sandbox.start('0.3.0', `doozerd -c prod -l ${node.address} -w false -data back`);
  expect((await (await node.sandbox.client(node.address)).get('/file')).text()).toBe('before');
});

it('0.3.0 to 0.5.0 refuse the backup of a new cluster', async () => {
  const node = await BackedUpNode.create();
  await node.start('current');
  await node.client.set('/file', 'new');
  await node.backedUp();
  await node.stop();
  const refused = { code: 1, err: expect.stringContaining('unknown format 7') };
  expect(await node.restore('0.3.0', 'refused')).toMatchObject(refused);
  expect(await node.restore('0.4.0', 'refused-too')).toMatchObject(refused);
  expect(await node.restore('0.5.0', 'refused-also')).toMatchObject({
    code: 1,
    err: expect.stringContaining('a later release wrote the full copy'),
  });
});

it('0.4.0, 0.5.0 and this release refuse a later behaviour version, and leave no data directory', async () => {
  const { copied, fakeCluster, store } = await createBackupFixture();
  // One entry for each version, as `finish-upgrade` appends them.
  for (let behaviourVersion = 3; behaviourVersion <= newestVersion; behaviourVersion++)
    fakeCluster.write({ kind: 'raiseVersion', behaviourVersion });
  await copied(1);
  fakeCluster.write({ kind: 'raiseVersion', behaviourVersion: newestVersion + 1 });
  await copied(1);
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  for (const name of store.objects.keys()) {
    mkdirSync(dirname(sandbox.path('store', name)), { recursive: true });
    writeFileSync(sandbox.path('store', name), await store.read(name));
  }
  for (const [version, reason] of [
    ['0.4.0', 'the restored state differs'],
    ['0.5.0', 'starts behaviour version 7'],
    ['current', `starts behaviour version ${newestVersion + 1}`],
  ]) {
    const result = await sandbox.run(version, 'doozerd restore data -from store -c prod');
    expect(result).toMatchObject({ code: 1, err: expect.stringContaining(reason) });
    expect(() => sandbox.read('data/node')).toThrow('ENOENT');
  }
});
