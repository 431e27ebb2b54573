import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { copiesDirectory } from '../../../../src/agent/supervisor/keep/copy.ts';
import { loadSave, readSaveManifest } from '../../../../src/agent/supervisor/keep/load.ts';
import { classifyContents } from '../../../../src/agent/supervisor/keep/replaced.ts';
import {
  readSaveRecord,
  writeSaveRecord,
} from '../../../../src/agent/supervisor/keep/save-record.ts';
import { walkFiles } from '../../../../src/agent/supervisor/keep/scan.ts';
import { limitFileHandleReads, limitReads, limitWrites } from '../../../support/short-io.ts';
import { until } from '../runs.ts';
import { machines, never, sealing } from './machines.ts';

const contents = randomBytes(10_000);

async function changedDirectory() {
  const { folder, store } = machines();
  const { kept, root, start } = folder('here');
  await start();
  for (const file of ['a', 'b']) writeFileSync(join(root, file), contents);
  const readManifest = (name: string) => readSaveManifest({ store, sealing }, name);
  return {
    folder,
    root,
    readManifest,
    saveFromCopies: () => kept.save(() => []),
    async expectIntact(name: string) {
      const loaded = join(root, '..', 'loaded');
      mkdirSync(loaded);
      await loadSave({ store, sealing }, await readManifest(name), loaded, never);
      for (const file of ['a', 'b'])
        expect(readFileSync(join(loaded, file)).equals(contents)).toBe(true);
    },
  };
}

it('fails a save if the disk has space for only a part of the last copy', async () => {
  const { expectIntact, saveFromCopies } = await changedDirectory();
  const { copyFile } = promises;
  const spy = vi.spyOn(promises, 'copyFile').mockImplementation(async (from, to) => {
    await copyFile(from, to);
    if (!to.endsWith('1')) return;
    truncateSync(to, contents.length - 1);
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });
  const freeSpace = () => {
    spy.mockRestore();
    syncBuiltinESMExports();
  };
  syncBuiltinESMExports();
  onTestFinished(freeSpace);
  await expect(saveFromCopies()).rejects.toMatchObject({ code: 'ENOSPC' });
  freeSpace();
  await expectIntact((await saveFromCopies()).name);
});

it('completes short writes when it saves and loads', async () => {
  const { expectIntact, saveFromCopies } = await changedDirectory();
  limitWrites(() => 3000);
  await expectIntact((await saveFromCopies()).name);
});

it('splits a file at the same offsets even if reads are short', async () => {
  const { expectIntact, readManifest, saveFromCopies } = await changedDirectory();
  limitReads(() => 3000);
  const { name } = await saveFromCopies();
  expect((await readManifest(name)).entries.map(({ parts }) => parts.length)).toEqual([1, 1]);
  await expectIntact(name);
});

it.each([
  ['truncated', (path: string) => truncateSync(path, 9999), 9999],
  ['deleted', (path: string) => rmSync(path), 0],
])('fails a save if a copy was %s', async (_, damage, bytes) => {
  const { expectIntact, root, saveFromCopies } = await changedDirectory();
  // Only the upload requests exactly the size of a file. It reads the second copy last.
  const restore = limitReads((length) => {
    if (length !== contents.length) return length;
    restore();
    damage(join(copiesDirectory(root), '1'));
    return length;
  });
  await expect(saveFromCopies()).rejects.toThrow(`the copy of "b" has ${bytes} of 10000 bytes`);
  await expectIntact((await saveFromCopies()).name);
});

/** Makes the save that an earlier release made of a truncated copy. */
async function truncatedSave() {
  const directory = await changedDirectory();
  const { root, saveFromCopies } = directory;
  const hasStamps = () => [...walkFiles(root)].every(({ stamp }) => stamp !== '');
  truncateSync(join(root, 'b'), 4096);
  await until(hasStamps, 'the stamps');
  await saveFromCopies();
  writeFileSync(join(root, 'b'), contents);
  await until(hasStamps, 'the stamps');
  const stamps = new Map([...walkFiles(root)].map(({ path, stamp }) => [path, stamp]));
  const record = readSaveRecord(root);
  const known = record.known.map((entry) => ({ ...entry, stamp: stamps.get(entry.path) }));
  await writeSaveRecord(root, { ...record, known });
  return directory;
}

it('saves an unchanged file again if its last save was truncated', async () => {
  const { expectIntact, folder } = await truncatedSave();
  const { kept, start } = folder('here');
  await start();
  await expectIntact((await kept.save(null)).name);
});

it('does not regard a file as saved if its last save was truncated', async () => {
  const { root } = await truncatedSave();
  expect(await classifyContents(root, [], { state: 'loaded' })).toBe('unsaved');
});

it('recognises a rewritten file as saved even if reads are short', async () => {
  const { root, saveFromCopies } = await changedDirectory();
  await saveFromCopies();
  writeFileSync(join(root, 'b'), contents);
  await limitFileHandleReads(3000);
  expect(await classifyContents(root, [], { state: 'loaded' })).toBe('saved');
});
