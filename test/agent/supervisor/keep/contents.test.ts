// Tests the contents of a saved directory: permissions, exclusions and large file lists.
import { execFile } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { CopiedDirectory } from '../../../../src/agent/supervisor/keep/copied-directory.ts';
import { removeTree } from '../../../../src/agent/supervisor/keep/metadata.ts';
import { readPermissions } from '../../../../src/agent/supervisor/keep/scan.ts';
import { machines, never, sealing } from './machines.ts';

it('restores the mode and owner of the directory itself', async () => {
  const { folder, store } = machines();
  const [here, there, copy] = [folder('here'), folder('there'), folder('copy')];
  await here.start();
  chmodSync(here.root, 0o700);
  if (process.getuid?.() === 0) chownSync(here.root, 1234, 5678);
  await here.kept.save(null);
  await there.start();
  await new CopiedDirectory({ root: copy.root, store, sealing }).load({
    signal: never,
    answers: {},
  });
  for (const { root } of [there, copy])
    expect(readPermissions(root)).toEqual(readPermissions(here.root));
});

it('moves read-only directories and ignores lost+found without root @slow', async () => {
  const top = dirname(machines().folder('a').root);
  chmodSync(top, 0o777);
  const toUrl = (file: string) => new URL(`../../../../src/${file}`, import.meta.url);
  const script = `
    import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
    import { KeptDirectory } from '${toUrl('agent/supervisor/keep/kept-directory.ts')}';
    import { DirectoryStore } from '${toUrl('io/object-store/directory-store.ts')}';
    if (process.getuid() === 0) process.setuid(65534);
    for (const path of ['store', 'a/docs/old', 'a/lost+found', 'b/lost+found']) mkdirSync(path, { recursive: true });
    writeFileSync('a/docs/old/file', '');
    for (const path of ['a/lost+found', 'b/lost+found']) chmodSync(path, 0);
    for (const path of ['a/docs/old', 'a/docs', 'a']) chmodSync(path, 0o555);
    const sealing = { keyFingerprint: null, seal: (_, body) => body, unseal: (_, bytes) => bytes };
    const store = new DirectoryStore(process.cwd() + '/store');
    for (const name of ['a', 'b', 'a', 'b', 'a']) {
      const kept = new KeptDirectory({ root: process.cwd() + '/' + name, store, sealing }, 'shop');
      await kept.prepare(new AbortController().signal, false);
      await kept.recordStart();
      await kept.save(null);
    }
  `;
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { cwd: top });
  for (const name of ['a', 'b']) {
    const mode = (path: string) => statSync(join(top, name, path)).mode & 0o777;
    expect(['', 'docs', 'docs/old', 'lost+found'].map(mode)).toEqual([0o555, 0o555, 0o555, 0]);
    expect(readdirSync(join(top, name, 'docs/old'))).toEqual(['file']);
    removeTree(join(top, name));
  }
});

it('saves an ordinary directory named lost+found, but no excluded path', async () => {
  const { folder } = machines(undefined, { excludedPaths: ['live'] });
  const [here, there] = [folder('here'), folder('there')];
  for (const name of ['live', 'lost+found']) mkdirSync(join(here.root, name), { recursive: true });
  mkdirSync(join(there.root, 'live'), { recursive: true });
  writeFileSync(join(here.root, 'live/db'), '');
  await here.start();
  await there.start();
  expect(readdirSync(there.root).sort()).toEqual(['.doozer', 'lost+found']);
  expect(existsSync(join(there.root, '.doozer/replaced/live'))).toBe(true);
});

it('loads a file list above 64 MiB @slow', async () => {
  const { folder, store } = machines();
  const [here, there] = [folder('here'), folder('there')];
  await here.start();
  writeFileSync(join(here.root, 'file'), '');
  const { name } = await here.kept.save(null);
  const padded = Buffer.alloc(65 * 2 ** 20, ' ');
  padded.set(sealing.unseal(name, await store.read(name)));
  await store.create(name, sealing.seal(name, padded));
  await there.start();
  expect(existsSync(join(there.root, 'file'))).toBe(true);
});

it('rejects a directory whose list exceeds the limit before uploading anything', async () => {
  const { folder, store } = machines();
  const { kept, root, start } = folder('here');
  await start();
  const before = store.objects.size;
  writeFileSync(join(root, 'sparse'), '');
  truncateSync(join(root, 'sparse'), 4 * 2 ** 40);
  await expect(kept.save(null)).rejects.toThrow('and the limit is 128 MiB');
  expect(store.objects.size).toBe(before);
});
