import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ClusterError, decodeUtf8, must, utf8 } from '../../src/base/index.ts';
import type { Disk, DiskFile } from '../../src/io/interfaces/index.ts';

export type DiskUnderTest = { readonly disk: Disk; readonly dispose: () => Promise<void> };

/** Registers the tests that every `Disk` implementation must pass. */
export function describeDisk(name: string, make: () => Promise<DiskUnderTest>): void {
  describe(`${name} is a Disk`, () => {
    let disk: Disk;
    let dispose: () => Promise<void>;

    beforeEach(async () => {
      ({ disk, dispose } = await make());
    });
    afterEach(() => dispose());

    const create = async (path: string, text = ''): Promise<DiskFile> => {
      const file = must(await disk.open(path, 'create'), 'a created file is open');
      if (text !== '') await file.write(0, [utf8(text)]);
      return file;
    };
    const textAt = async (path: string): Promise<string | null> => {
      const file = await disk.open(path, 'read');
      if (file === null) return null;
      const bytes = await file.read(0, await file.size());
      await file.close();
      return decodeUtf8(bytes);
    };

    test('returns null for a missing file', async () => {
      expect(await disk.open('none', 'read')).toBeNull();
      expect(await disk.open('none', 'write')).toBeNull();
      expect(await disk.exists('none')).toBe(false);
    });

    test('rejects creating an existing file with an ERR_DISK_FAILED that names it', async () => {
      await (await create('a')).close();
      const error = await disk.open('a', 'create').then(
        () => null,
        (e: unknown) => e,
      );
      expect(error).toBeInstanceOf(ClusterError);
      expect(error).toMatchObject({ code: 'ERR_DISK_FAILED' });
      expect(String(error)).toContain('a');
    });

    test('writes buffers consecutively from the position', async () => {
      const file = await create('a', 'xxxxxxxx');
      await file.write(2, [utf8('12'), utf8(''), utf8('345')]);
      expect(decodeUtf8(await file.read(0, 100))).toBe('xx12345x');
      await file.write(6, [utf8('abcd')]);
      expect(await file.size()).toBe(10);
      await file.sync();
      await file.close();
      expect(await textAt('a')).toBe('xx1234abcd');
    });

    test('writes more buffers than one system call accepts', async () => {
      const file = await create('a');
      const parts = Array.from({ length: 3000 }, (_, i) => utf8(`${i};`));
      await file.write(0, parts);
      const whole = parts.map(decodeUtf8).join('');
      expect(decodeUtf8(await file.read(0, whole.length))).toBe(whole);
      await file.close();
    });

    test('returns a short read at the end of a file, and nothing beyond it', async () => {
      const file = await create('a', 'hello');
      expect(decodeUtf8(await file.read(3, 10))).toBe('lo');
      expect(await file.read(5, 10)).toHaveLength(0);
      expect(await file.read(50, 10)).toHaveLength(0);
      await file.close();
    });

    test('reads a gap before a write as zeros', async () => {
      const file = await create('a', 'a');
      await file.write(4, [utf8('b')]);
      expect([...(await file.read(0, 5))]).toEqual([97, 0, 0, 0, 98]);
      await file.close();
    });

    test('shrinks and extends a file with truncate', async () => {
      const file = await create('a', 'hello');
      await file.truncate(2);
      expect(await file.size()).toBe(2);
      await file.truncate(4);
      expect([...(await file.read(0, 9))]).toEqual([104, 101, 0, 0]);
      await file.sync();
      await file.close();
    });

    test('replaces a file on rename, while open handles still read the old one', async () => {
      await (await create('old', 'old')).close();
      await (await create('new', 'new')).close();
      const open = must(await disk.open('old', 'read'), 'the file exists');
      await disk.rename('new', 'old');
      await disk.syncDirectory('');
      expect(await textAt('old')).toBe('new');
      expect(await disk.exists('new')).toBe(false);
      expect(decodeUtf8(await open.read(0, 10))).toBe('old');
      await open.close();
    });

    test('keeps a removed file readable through an open handle', async () => {
      await (await create('a', 'text')).close();
      const open = must(await disk.open('a', 'read'), 'the file exists');
      await disk.remove('a');
      expect(await disk.open('a', 'read')).toBeNull();
      expect(decodeUtf8(await open.read(0, 10))).toBe('text');
      await open.close();
    });

    test('creates directories with their parents, lists them in order, and moves and removes them recursively', async () => {
      await disk.makeDirectory('x/y');
      await disk.makeDirectory('x/y');
      await (await create('x/y/b')).close();
      await (await create('x/y/a', 'a')).close();
      expect(await disk.list('x/y')).toEqual(['a', 'b']);
      expect(await disk.list('')).toContain('x');
      expect(await disk.list('nowhere')).toEqual([]);
      await disk.makeDirectory('z');
      await disk.rename('x', 'z/x');
      expect(await textAt('z/x/y/a')).toBe('a');
      expect(await disk.exists('x')).toBe(false);
      await disk.remove('z');
      expect(await disk.list('')).not.toContain('z');
      await disk.remove('z');
    });

    test('fails to rename a missing file with ERR_DISK_FAILED', async () => {
      await expect(disk.rename('none', 'other')).rejects.toMatchObject({ code: 'ERR_DISK_FAILED' });
    });

    test('rejects a second lock until the first is released', async () => {
      const lock = await disk.lock('lock');
      await expect(disk.lock('lock')).rejects.toMatchObject({ code: 'ERR_LOCKED' });
      await lock.release();
      await lock.release();
      await (await disk.lock('lock')).release();
    });
  });
}
