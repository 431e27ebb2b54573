import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { FolderStore } from '../../../src/io/object-store/folder.ts';
import { folderFailure } from '../../../src/io/object-store/folder-failure.ts';
import { openStore } from '../../../src/io/object-store/index.ts';
import { describeStore, namesOf } from '../../contracts/store.contract.ts';

let scratch: string;
let made = 0;
beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'doozer-store-'));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function newFolder(): string {
  const folder = join(scratch, `${++made}`);
  mkdirSync(folder);
  return folder;
}

describe('the directory store', () => {
  describeStore(() => openStore(newFolder(), {}));

  test('opens from a path or a file URL', async () => {
    const folder = newFolder();
    await (await openStore(folder, {})).create('a', utf8('x'));
    const url = pathToFileURL(folder).href;
    for (const name of [
      relative(process.cwd(), folder),
      `${folder}/`,
      url,
      url.replace('file:', 'FILE:'),
    ]) {
      const store = await openStore(name, {});
      expect(store.name).toBe(folder);
      expect(await namesOf(store)).toEqual(['a']);
    }
  });

  test.each(['', 'http://host/x', 'gs://bucket', 'file://host/path'])(
    'rejects the URL "%s"',
    async (name) => {
      await expect(openStore(name, {})).rejects.toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
    },
  );

  test('never creates its root directory, which may be on an unmounted volume', async () => {
    const folder = join(newFolder(), 'mnt');
    const store = await openStore(folder, {});
    const refusal = {
      code: 'ERR_STORE_REFUSED',
      message: expect.stringContaining('does not exist'),
    };
    await expect(store.create('a/b', utf8('x'))).rejects.toMatchObject(refusal);
    await expect(store.claim('a', utf8('x'))).rejects.toMatchObject(refusal);
    await expect(store.read('a')).rejects.toMatchObject(refusal);
    await expect(store.remove(['a'])).rejects.toMatchObject(refusal);
    await expect(store.nowMs()).rejects.toMatchObject(refusal);
    await expect(namesOf(store)).rejects.toMatchObject(refusal);
    expect(existsSync(folder)).toBe(false);
  });

  test('ignores unrelated files, and removes temporary files older than a day', async () => {
    const folder = newFolder();
    const store = await openStore(folder, {});
    await store.create('a/b', utf8('x'));
    mkdirSync(join(folder, 'lost+found'));
    const [old, young] = ['.draft-old', '.draft-young'].map((name) => join(folder, 'a', name));
    for (const path of [old!, young!, join(folder, '.DS_Store'), join(folder, '#x')])
      writeFileSync(path, 'x');
    utimesSync(old!, 0, 0);
    expect(await namesOf(store)).toEqual(['a/b']);
    expect(readdirSync(join(folder, 'a')).sort()).toEqual(['.draft-young', 'b']);
    expect(readdirSync(folder).sort()).toEqual(['#x', '.DS_Store', 'a', 'lost+found']);
  });

  test('leaves no empty directories or temporary files', async () => {
    const folder = newFolder();
    const store = await openStore(folder, {});
    await store.create('a/b/c', utf8('x'));
    await store.claim('a/b/c', utf8('y'));
    expect(readdirSync(join(folder, 'a', 'b'))).toEqual(['c']);
    await store.remove(['a/b/c']);
    expect(readdirSync(folder)).toEqual([]);
  });
  test('times out calls while the file system hangs, and recovers afterwards', async () => {
    const folder = newFolder();
    const pipes = ['a', 'b'].map((name) => join(folder, name));
    // Opening a FIFO blocks until it has a writer.
    execFileSync('mkfifo', pipes);
    const store = new FolderStore(folder, () => 100);
    const late = {
      code: 'ERR_STORE_UNREACHABLE',
      message: expect.stringContaining('does not respond'),
    };
    await Promise.all(
      ['a', 'b'].map((name) => expect(store.read(name)).rejects.toMatchObject(late)),
    );
    await expect(store.create('c', utf8('x'))).rejects.toMatchObject(late);
    await expect(store.claim('c', utf8('x'))).rejects.toMatchObject(late);
    for (const pipe of pipes) closeSync(openSync(pipe, 'r+'));
    await expect.poll(() => store.claim('c', utf8('x')).catch(() => null)).toBe(true);
  });

  test('does not time out a call that waits behind slow transfers', async () => {
    const folder = newFolder();
    const pipes = ['a', 'b'].map((name) => join(folder, name));
    execFileSync('mkfifo', pipes);
    const writers = pipes.map((pipe) => openSync(pipe, 'r+'));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const boundMs = vi.fn((bytes: number) => (bytes === 1 ? 100 : 60_000));
    const store = new FolderStore(folder, boundMs);
    const slow = Promise.all(['a', 'b'].map((name) => store.read(name)));
    // Each read makes two calls, and the second blocks.
    await vi.waitFor(() => expect(boundMs).toHaveBeenCalledTimes(4));
    const queued = store.create('c', utf8('x'));
    await vi.advanceTimersByTimeAsync(1000);
    // A reader that opens its pipe late needs another writer.
    const release = setInterval(() => {
      for (const writer of writers.splice(0)) closeSync(writer);
      for (const pipe of pipes) closeSync(openSync(pipe, 'r+'));
    }, 10);
    await Promise.all([slow, queued]).finally(() => clearInterval(release));
    expect(await store.read('c')).toEqual(utf8('x'));
  });

  test.each([
    ['ENOSPC', 'ERR_STORE_REFUSED', 'free some space'],
    ['EDQUOT', 'ERR_STORE_REFUSED', 'raise the quota'],
    ['EROFS', 'ERR_STORE_REFUSED', 'ReadWritePaths='],
    ['EACCES', 'ERR_STORE_REFUSED', 'change its owner'],
    ['ESTALE', 'ERR_STORE_UNREACHABLE', 'remount it'],
    ['EIO', 'ERR_STORE_UNREACHABLE', 'EIO'],
  ])('says what to do about %s', (code, name, words) => {
    const error = folderFailure('/mnt/nas', Object.assign(new Error(code), { code }));
    expect(error).toMatchObject({ code: name, message: expect.stringContaining(words) });
  });
});
