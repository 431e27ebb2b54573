import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { expectSameKeys, startMirror, startSourceNode } from './support.ts';

test('stops if etcd returns with another history that has passed the mirror', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-mirror-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [original, copy] = ['original', 'copy'].map((name) => join(directory, name));
  await (await startSourceNode({ data: original })).node.stop();
  cpSync(original, copy, { recursive: true });
  const restored = await startSourceNode({ data: copy });
  for (const key of ['/a', '/b', '/c']) await restored.client.put(key, '');
  await restored.node.stop();

  const source = await startSourceNode({ data: original });
  const { client, follow } = await startMirror(source);
  const follower = await follow();
  await source.client.put('/precious', '1');
  await expectSameKeys(source.client, client);
  await source.node.stop();
  await startSourceNode({ data: copy, etcd: source.address });
  expect((await follower.ended).errors).toContain('key "/precious" is only in the mirror');
  expect(await client.get('/c')).toBe(null);
});
