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
import { DirectoryStore, toDirectoryError } from '../../../src/io/object-store/directory-store.ts';
import { openStore } from '../../../src/io/object-store/index.ts';
import { describeStore, listNames } from '../../contracts/store.contract.ts';
import { eventually } from '../../support/until.ts';

let scratch: string;
let created = 0;
beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'doozer-store-'));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function createDirectory(): string {
  const directory = join(scratch, `${++created}`);
  mkdirSync(directory);
  return directory;
}

describe('the directory store', () => {
  describeStore(() => openStore(createDirectory()));

  test('opens from a path or a file URL', async () => {
    const directory = createDirectory();
    await (await openStore(directory)).create('a', utf8('x'));
    const url = pathToFileURL(directory).href;
    for (const name of [
      relative(process.cwd(), directory),
      `${directory}/`,
      url,
      url.replace('file:', 'FILE:'),
    ]) {
      const store = await openStore(name);
      expect(store.name).toBe(directory);
      expect(await listNames(store)).toEqual(['a']);
    }
  });

  test.each(['', 'http://host/x', 'gs://bucket', 'file://host/path'])(
    'rejects the URL "%s"',
    async (name) => {
      await expect(openStore(name)).rejects.toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
    },
  );

  test('never creates its root directory, which may be on an unmounted volume', async () => {
    const directory = join(createDirectory(), 'mnt');
    const store = await openStore(directory);
    const refusal = {
      code: 'ERR_STORE_REFUSED',
      message: expect.stringContaining('does not exist'),
    };
    await expect(store.create('a/b', utf8('x'))).rejects.toMatchObject(refusal);
    await expect(store.createIfAbsent('a', utf8('x'))).rejects.toMatchObject(refusal);
    await expect(store.read('a')).rejects.toMatchObject(refusal);
    await expect(store.remove(['a'])).rejects.toMatchObject(refusal);
    await expect(store.nowMs()).rejects.toMatchObject(refusal);
    await expect(listNames(store)).rejects.toMatchObject(refusal);
    expect(existsSync(directory)).toBe(false);
  });

  test('ignores unrelated files, and removes temporary files older than a day', async () => {
    const directory = createDirectory();
    const store = await openStore(directory);
    await store.create('a/b', utf8('x'));
    mkdirSync(join(directory, 'lost+found'));
    const [old, young] = ['.draft-old', '.draft-young'].map((name) => join(directory, 'a', name));
    for (const path of [old!, young!, join(directory, '.DS_Store'), join(directory, '#x')])
      writeFileSync(path, 'x');
    utimesSync(old!, 0, 0);
    expect(await listNames(store)).toEqual(['a/b']);
    expect(readdirSync(join(directory, 'a')).sort()).toEqual(['.draft-young', 'b']);
    expect(readdirSync(directory).sort()).toEqual(['#x', '.DS_Store', 'a', 'lost+found']);
  });

  test('leaves no empty directories or temporary files', async () => {
    const directory = createDirectory();
    const store = await openStore(directory);
    await store.create('a/b/c', utf8('x'));
    await store.createIfAbsent('a/b/c', utf8('y'));
    expect(readdirSync(join(directory, 'a', 'b'))).toEqual(['c']);
    await store.remove(['a/b/c']);
    expect(readdirSync(directory)).toEqual([]);
  });
  test('times out calls while the file system hangs, and recovers afterwards', async () => {
    const directory = createDirectory();
    const pipes = ['a', 'b'].map((name) => join(directory, name));
    // Opening a FIFO blocks until it has a writer.
    execFileSync('mkfifo', pipes);
    const store = new DirectoryStore(directory, () => 100);
    const timeoutError = {
      code: 'ERR_STORE_UNREACHABLE',
      message: expect.stringContaining('does not respond'),
    };
    await Promise.all(
      ['a', 'b'].map((name) => expect(store.read(name)).rejects.toMatchObject(timeoutError)),
    );
    await expect(store.create('c', utf8('x'))).rejects.toMatchObject(timeoutError);
    await expect(store.createIfAbsent('c', utf8('x'))).rejects.toMatchObject(timeoutError);
    for (const pipe of pipes) closeSync(openSync(pipe, 'r+'));
    await expect.poll(() => store.createIfAbsent('c', utf8('x')).catch(() => null)).toBe(true);
  });

  test('does not time out a call that waits behind slow transfers', async () => {
    const directory = createDirectory();
    const pipes = ['a', 'b'].map((name) => join(directory, name));
    execFileSync('mkfifo', pipes);
    const writers = pipes.map((pipe) => openSync(pipe, 'r+'));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const boundMs = vi.fn((bytes: number) => (bytes === 1 ? 100 : 60_000));
    const store = new DirectoryStore(directory, boundMs);
    const slow = Promise.all(['a', 'b'].map((name) => store.read(name)));
    // Each read makes two calls, and the second blocks.
    await eventually(() => expect(boundMs).toHaveBeenCalledTimes(4));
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
  ])('says what to do about %s', (code, name, advice) => {
    const error = toDirectoryError('/mnt/nas', Object.assign(new Error(code), { code }));
    expect(error).toMatchObject({ code: name, message: expect.stringContaining(advice) });
  });
});
