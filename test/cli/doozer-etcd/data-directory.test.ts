import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { EtcdDataDirectory } from '../../../src/cli/doozer-etcd/data-directory.ts';

test.each([
  ['completes an interrupted move of the imported files', ['snap/importing'], ['snap', 'wal']],
  ['leaves a database that was not imported', [], ['wal']],
])('a start %s', (_, marks, moved) => {
  const root = mkdtempSync(join(tmpdir(), 'doozer-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const name of ['doozer/node', 'imported/wal/0.wal', 'snap/db', ...marks]) {
    const path = join(root, 'member', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, '');
  }
  new EtcdDataDirectory(root).setRestoredFilesAside();
  expect(readdirSync(join(root, 'member/imported'))).toEqual(moved);
});
