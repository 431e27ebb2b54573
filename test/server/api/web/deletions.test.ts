import { expect, test } from 'vitest';
import { noAuthorship, StoredEvent, StoredFile } from '../../../../src/core/tree/index.ts';
import {
  findEvent,
  findRestorable,
  scanBulkDeletion,
} from '../../../../src/server/api/web/index.ts';
import { LiveViewFixture } from './support/page.ts';

test('a bulk deletion has one author and directory, and ends at a pause', () => {
  const { node } = new LiveViewFixture();
  const deletions = [
    ['/d/earlier', 'ann', 100],
    ['/d/a', 'ann', 106],
    ['/d/other', 'bob', 107],
    ['/d/b', 'ann', 111],
    ['/dd/sibling', 'ann', 111],
    ['/d/again', 'ann', 112],
    ['/d/c', 'ann', 116],
    ['/d/later', 'ann', 122],
  ] as const;
  for (const [path] of deletions) node.set(path, '');
  const events = deletions.map(([path, name, wallSeconds]) => {
    node.apply({ kind: 'delete', path, guard: -1 });
    return Object.defineProperties(findEvent(node, node.view().revision), {
      by: { value: { name, address: '' } },
      wallSeconds: { value: wallSeconds },
    });
  });
  node.set('/d/again', '');
  const scan = scanBulkDeletion(node, { directory: '/d', sample: events[3] });
  let step = scan.next();
  while (!step.done) step = scan.next();
  expect(step.value).toMatchObject({
    samplePaths: ['/d/a', '/d/b', '/d/c'],
    recreatedCount: 1,
    mayPredateHistory: false,
  });
});

test('a file is not restorable if a snapshot has omitted its revisions and lease', () => {
  const { node } = new LiveViewFixture();
  const isRestorable = (created: number): boolean => {
    const file = new StoredFile(Uint8Array.of(1), created, created, 0, null, 0);
    const sample = new StoredEvent('delete', '/a/b', 9, null, file, noAuthorship);
    return findRestorable(node, sample, { directory: '/a', sample }) !== null;
  };
  expect([isRestorable(5), isRestorable(0)]).toEqual([true, false]);
});
