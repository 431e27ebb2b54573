// @slow
// The web view's undo beside a file that is rewritten until the history drops its versions.

import { afterEach, expect, test, vi } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { del, put } from '../../src/client/connect/index.ts';
import { readLatestChanges, readVersions } from '../../src/operations/history/pages.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { planLines } from './undo-lines.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

test('an undo sees the whole of a change before a gap, and refuses one that lost a write', async () => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(200_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(50_000);
  const node = await nodes.start('a', { minVoters: 1, eventSeconds: 3600 });
  const [client, named] = [await nodes.client(node), await nodes.client(node)];
  const plan = (path, revision) =>
    planLines(client, path, revision).then(
      ({ lines }) => lines.sort(),
      ({ message }) => message,
    );
  const rewrite = async (count) => {
    for (let i = 0; i < count; i++) await client.set('/busy/file', 'x'.repeat(10_000));
  };
  const written = await client.set('/old/a', 'only copy');
  named.admin.beginChange();
  const move = await named.transact({ ifTrue: [del('/old/a'), put('/new/a', 'only copy')] });
  await rewrite(3);
  named.admin.beginChange();
  const copied = await named.set('/copy/file', 'only copy');
  await named.delete('/busy/file');
  await rewrite(3);
  const unnamed = await nodes.client(node);
  await unnamed.set('/busy/first', '');
  const dropped = await unnamed.set('/busy/file', 'x'.repeat(10_000));
  const guessed = await unnamed.set('/busy/last', '');
  await rewrite(30);

  expect(await plan('/new', move.revision)).toEqual(['delete /new/a', 'restore /old/a']);
  expect(await plan('/copy', copied)).toContain('lacks a part of the change');
  expect(await plan('/busy', guessed)).toContain('lacks a part of the change');
  expect(await readVersions(client, '/old/a', written)).toMatchObject({
    before: null,
    after: expect.anything(),
  });
  await expect(readVersions(client, '/busy/file', dropped)).rejects.toThrow('history');
  const { entries } = await readLatestChanges(client, '/', {}, 25);
  expect(entries.map(({ revision }) => revision)).toEqual(
    expect.arrayContaining([written, copied]),
  );
});
