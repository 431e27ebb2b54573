// Finds the changes of a history, and plans the undo of one.

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { type Client, del, put } from '../../src/client/connect/index.ts';
import { describeChanges, isPartOfMove } from '../../src/operations/history/changes.ts';
import type { Daemon } from '../../src/server/daemon/index.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { planLines } from './undo-lines.ts';

const testNodes = new TestNodes();
let node: Daemon;
let writer: Client;
let other: Client;

beforeAll(async () => {
  node = await testNodes.start('0', {});
  [writer, other] = [await testNodes.client(node), await testNodes.client(node)];
});
afterAll(() => testNodes.end());

const plan = (path, revision) => planLines(other, path, revision);

test('a plan has only the writes of its change, and skips a file that changed again', async () => {
  const min = await other.set('/shop/a', '1');
  writer.admin.beginChange();
  await writer.set('/shop/a', '2');
  await other.set('/shop/order', '');
  await writer.set('/shop/b', '');
  await writer.set('/outside', '');
  const revision = await writer.set('/shop/c', '');
  const max = await other.set('/shop/b', 'later');
  expect((await describeChanges(other, '/shop', { min: min, max: max })).changes).toMatchObject([
    {
      lastRevision: revision,
      isDeletion: false,
      isGuess: false,
    },
  ]);
  expect(await plan('/shop', revision)).toMatchObject({
    change: { id: writer.admin.getChangeId() },
    directory: '/shop',
    lines: ['revert /shop/a', 'delete /shop/c'],
    plan: { skipped: [{ file: { path: '/shop/b' }, reason: 'changedLater' }] },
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
    change: { id: early.admin.getChangeId() },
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

test('a plan names the leased files that come first, and a change with too many files is refused', async () => {
  const lease = await other.grant(60_000);
  await other.set('/mixed/permanent', '');
  for (const name of 'abc') await other.set(`/mixed/${name}`, '', { lease });
  writer.admin.beginChange();
  const { revision } = await writer.transact({
    ifTrue: ['a', 'b', 'c', 'permanent'].map((name) => del(`/mixed/${name}`)),
  });
  expect((await plan('/mixed', revision)).plan.listSkipped('leased')).toHaveLength(3);
  const spy = vi.spyOn(limits, 'webUndoFilesMax', 'get').mockReturnValue(0);
  onTestFinished(() => spy.mockRestore());
  await expect(plan('/mixed', revision)).rejects.toThrow('too large for the page');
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
  expect(await describeChanges(other, '/log', { min: min + 1, max: max })).toMatchObject({
    changes: [{ name: undoes, description: 'import', message: 'why', undone: 'some' }],
    notes: [],
  });
  // The page has loaded only the file that is undone.
  expect(
    (await describeChanges(other, '/log', { min: revision, max: revision })).notes,
  ).toMatchObject([{ undone: 'some' }]);
  expect(await describeChanges(other, '/log/a', { min: min + 1, max: last })).toMatchObject({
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
  const read = () => describeChanges(other, '/large', { min: revision - 1, max: revision });
  expect((await read()).changes).toMatchObject([{ undone: 'all' }]);
  const spy = vi.spyOn(limits, 'webUndoFilesMax', 'get').mockReturnValue(2);
  onTestFinished(() => spy.mockRestore());
  expect((await read()).changes).toMatchObject([{ undone: 'none' }]);
});

test.each([
  ['before', true],
  ['after', false],
])('recognises the target of a move whose deletion comes %s it', async (name, isFirst) => {
  const [source, target] = [`/moved/${name}`, `/moved/${name}-new`];
  await other.set(source, name);
  const steps = [put(target, name), del(source)];
  await writer.transact({ ifTrue: isFirst ? steps.reverse() : steps });
  expect(await isPartOfMove(other, (await other.get(target)).revision)).toBe(true);
  await writer.transact({ ifTrue: [put(source, 'another value'), del(target)] });
  expect(await isPartOfMove(other, (await other.get(source)).revision)).toBe(false);
});
