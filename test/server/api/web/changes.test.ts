// The plans with which the web view undoes a change.
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { type Client, del, put } from '../../../../src/client/connect/index.ts';
import type { Daemon } from '../../../../src/server/daemon/index.ts';
import { TestNodes } from '../../daemon/support/test-nodes.ts';

const testNodes = new TestNodes();
let node: Daemon;
let writer: Client;
let other: Client;

beforeAll(async () => {
  node = await testNodes.start('0', { web: '127.0.0.1:0', isWebAddressExplicit: true });
  [writer, other] = [await testNodes.client(node), await testNodes.client(node)];
});
afterAll(() => testNodes.end());

const get = async (url: string) => (await fetch(`http://${node.webAddress}${url}`)).json();

async function plan(path: string, revision: number) {
  const undo = await get(`/$undo?path=${path}&revision=${revision}`);
  return { ...undo, lines: undo.samples.map(({ action, path }) => `${action} ${path}`) };
}

test('a plan has only the writes of its change, and skips a file that changed again', async () => {
  const min = await other.set('/shop/a', '1');
  writer.admin.beginChange();
  await writer.set('/shop/a', '2');
  await other.set('/shop/order', '');
  await writer.set('/shop/b', '');
  await writer.set('/outside', '');
  const revision = await writer.set('/shop/c', '');
  const max = await other.set('/shop/b', 'later');
  expect((await get(`/$changes?path=/shop&min=${min}&max=${max}`)).changes).toMatchObject([
    {
      lastRevision: revision,
      isDeletion: false,
      isGuess: false,
    },
  ]);
  expect(await plan('/shop', revision)).toMatchObject({
    name: writer.admin.getChangeId(),
    directory: '/shop',
    lines: ['revert /shop/a', 'delete /shop/c'],
    deletionCount: 1,
    skippedCounts: { changedLater: 1, leased: 0 },
    counterPaths: ['/shop/a'],
    hasFilesElsewhere: true,
  });
});

test('a write before the first connection belongs to its change', async () => {
  const early = await testNodes.clientWith({ addresses: [node.address], background: true });
  early.admin.beginChange();
  const first = early.set('/early/a', '');
  expect(early.admin.getChangeId()).toBe(null);
  await first;
  expect(await plan('/early', await early.set('/early/b', ''))).toMatchObject({
    name: early.admin.getChangeId(),
    lines: ['delete /early/a', 'delete /early/b'],
  });
});

test.each([
  ['/old/a', '/new'],
  ['/was-file', '/was-file'],
])('undoing the move of %s into %s also restores its source', async (source, directory) => {
  await other.set(source, 'only copy');
  writer.admin.beginChange();
  const { revision } = await writer.transact({
    ifTrue: [del(source), put(`${directory}/a`, 'only copy')],
  });
  const { lines } = await plan(directory, revision);
  expect(lines.sort()).toEqual([`delete ${directory}/a`, `restore ${source}`]);
});

test('a part of a deletion can be undone alone', async () => {
  for (const path of ['/part/a', '/rest/a']) await other.set(path, '');
  writer.admin.beginChange();
  const { revision } = await writer.transact({ ifTrue: [del('/rest/a'), del('/part/a')] });
  expect(await plan('/part', revision)).toMatchObject({
    lines: ['restore /part/a'],
    hasFilesElsewhere: true,
  });
});

test('a plan names the leased files that come first, and is empty if they are too many', async () => {
  const lease = await other.grant(60_000);
  await other.set('/mixed/permanent', '');
  for (const name of 'abc') await other.set(`/mixed/${name}`, '', { lease });
  writer.admin.beginChange();
  const { revision } = await writer.transact({
    ifTrue: ['a', 'b', 'c', 'permanent'].map((name) => del(`/mixed/${name}`)),
  });
  expect((await plan('/mixed', revision)).skippedCounts.leased).toBe(3);
  const spy = vi.spyOn(limits, 'webUndoFilesMax', 'get').mockReturnValue(1);
  onTestFinished(() => spy.mockRestore());
  expect(await plan('/mixed', revision)).toMatchObject({ isTooLarge: true, lines: [] });
});

test('the history describes each change, and marks one whose undo follows the requested range', async () => {
  const setBoth = async (body: string) => {
    await writer.set('/log/a', body);
    return writer.set('/log/b', body);
  };
  const min = await setBoth('right');
  writer.admin.beginChange({ purpose: { client: 'command', action: 'import', message: 'why' } });
  const max = await setBoth('wrong');
  const { revision } = await writer.get('/log/a');
  const undoes = writer.admin.getChangeId();
  writer.admin.beginChange({ purpose: { client: 'command', action: 'undo', undoes } });
  const last = await writer.set('/log/a', 'right');
  expect(await get(`/$changes?path=/log&min=${min + 1}&max=${max}`)).toMatchObject({
    changes: [{ name: undoes, description: 'import', message: 'why', undone: 'some' }],
    notes: [],
  });
  // The page has loaded only the file that is undone.
  expect((await get(`/$changes?path=/log&min=${revision}&max=${revision}`)).notes).toMatchObject([
    { undone: 'some' },
  ]);
  expect(await get(`/$changes?path=/log/a&min=${min + 1}&max=${last}`)).toMatchObject({
    changes: [],
    notes: [{ undone: 'all' }, { description: `undid change ${undoes}`, undone: 'none' }],
    undoRevisions: [last],
  });
});

test('a change has no mark if its undo is too large to read', async () => {
  const paths = ['a', 'b', 'c'].map((name) => `/large/${name}`);
  writer.admin.beginChange();
  const { revision } = await writer.transact({ ifTrue: paths.map((path) => put(path, '')) });
  writer.admin.beginChange({ purpose: { undoes: writer.admin.getChangeId() } });
  await writer.transact({ ifTrue: paths.map((path) => del(path)) });
  const url = `/$changes?path=/large&min=${revision - 1}&max=${revision}`;
  expect((await get(url)).changes).toMatchObject([{ undone: 'all' }]);
  const spy = vi.spyOn(limits, 'webUndoFilesMax', 'get').mockReturnValue(2);
  onTestFinished(() => spy.mockRestore());
  expect((await get(url)).changes).toMatchObject([{ undone: 'none' }]);
});
