// The other upgrade paths of backup-versions.test.ts.
import { expect, it } from 'vitest';
import { BackedUpNode } from './backup-versions.ts';

async function write(node, version, body, { finishes = false } = {}) {
  await node.start(version);
  if (finishes) await node.client.admin.finishUpgrade();
  await node.client.set('/file', body);
  await node.backedUp();
  await node.stop();
}

it('0.2.0 and 0.3.0 refuse a cluster that skipped a release, but not its neighbour', async () => {
  const node = await BackedUpNode.create();
  const neighbour = await BackedUpNode.create('other', node.sandbox);
  await write(node, '0.2.0', 'old');
  await write(node, 'current', 'new', { finishes: true });
  await write(neighbour, '0.2.0', 'other');
  for (const version of ['0.2.0', '0.3.0']) {
    await node.expectRefusedBy(version);
    expect(await neighbour.get(version, '/file')).toMatchObject({ code: 0, out: 'other' });
  }
});

it('0.4.0 refuses a backup that it began, once the upgrade is finished', async () => {
  const node = await BackedUpNode.create();
  await write(node, '0.4.0', 'old');
  await write(node, 'current', 'new', { finishes: true });
  await node.expectRefusedBy('0.4.0');
});

it.each(['0.2.0', '0.3.0'])(
  'a backup that %s began and 0.4.0 raised is protected once this release has run',
  async (first) => {
    const node = await BackedUpNode.create();
    await write(node, first, 'old');
    await write(node, '0.4.0', 'raised', { finishes: true });
    await node.start('current');
    await node.backedUp();
    await node.stop();
    for (const version of ['0.2.0', '0.3.0']) await node.expectRefusedBy(version);
  },
);

it.each(['0.3.0', '0.4.0'])(
  'after a downgrade, 0.4.0 continues and restores a backup that %s began',
  async (first) => {
    const node = await BackedUpNode.create();
    await write(node, first, 'old');
    await write(node, '0.4.0', 'raised', { finishes: true });
    await write(node, 'current', 'new');
    await write(node, '0.4.0', 'downgraded');
    expect(await node.restore('0.4.0', 'restored')).toMatchObject({ code: 0 });
    for (const version of ['0.4.0', 'current'])
      expect(await node.get(version, '/file')).toMatchObject({ code: 0, out: 'downgraded' });
  },
);
