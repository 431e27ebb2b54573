import { expect, test } from 'vitest';
import { createPrng, utf8 } from '../../src/base/index.ts';
import type { ObjectStore, StoredObject } from '../../src/io/interfaces/index.ts';
import { supportsExclusiveClaims } from '../../src/io/object-store/index.ts';

export async function listObjects(
  store: ObjectStore,
  prefix = '',
  after?: string,
): Promise<readonly StoredObject[]> {
  const found: StoredObject[] = [];
  for await (const object of store.list(prefix, after)) found.push(object);
  return found;
}

export const listNames = async (store: ObjectStore, prefix = '', after?: string) =>
  (await listObjects(store, prefix, after)).map((object) => object.name);

/**
 * Registers the tests that every `ObjectStore` implementation must pass. `open` must return an
 * empty store each time.
 */
export function describeStore(open: () => Promise<ObjectStore>): void {
  test('returns stored objects, and null for missing ones', async () => {
    const store = await open();
    const bytes = new Uint8Array(5000).map((_, i) => i * 7);
    await store.create('a/b/object', bytes);
    await store.create('a/b/empty', new Uint8Array(0));
    expect(await store.read('a/b/object')).toEqual(bytes);
    expect(await store.read('a/b/empty')).toEqual(new Uint8Array(0));
    expect(await store.read('a/b/none')).toBeNull();
    expect(await store.read('x/none')).toBeNull();
  });

  test("returns a byte range, limited to the object's size", async () => {
    const store = await open();
    await store.create('object', utf8('0123456789'));
    expect(await store.read('object', { from: 0, bytes: 1 })).toEqual(utf8('0'));
    expect(await store.read('object', { from: 3, bytes: 4 })).toEqual(utf8('3456'));
    expect(await store.read('object', { from: 8, bytes: 100 })).toEqual(utf8('89'));
    expect(await store.read('object', { from: 10, bytes: 5 })).toEqual(new Uint8Array(0));
    expect(await store.read('none', { from: 0, bytes: 5 })).toBeNull();
  });

  test('accepts a repeated write of the same object', async () => {
    const store = await open();
    await store.create('a/object', utf8('same'));
    await store.create('a/object', utf8('same'));
    expect(await store.read('a/object')).toEqual(utf8('same'));
    expect(await listNames(store)).toEqual(['a/object']);
  });

  test('grants a name to exactly one of many concurrent claims', async () => {
    const store = await open();
    const claims = await Promise.all(
      Array.from({ length: 8 }, (_, i) => store.createIfAbsent('epoch/1', utf8(`claim ${i}`))),
    );
    expect(claims.filter((won) => won)).toHaveLength(1);
    const winner = claims.indexOf(true);
    expect(await store.read('epoch/1')).toEqual(utf8(`claim ${winner}`));
    // A caller that lost the response retries its claim.
    expect(await store.createIfAbsent('epoch/1', utf8(`claim ${winner}`))).toBe(true);
    expect(await store.createIfAbsent('epoch/1', utf8('late'))).toBe(false);
    expect(await store.createIfAbsent('epoch/2', utf8('late'))).toBe(true);
  });

  test('passes the check that it supports exclusive claims, which leaves no objects behind', async () => {
    const store = await open();
    expect(await supportsExclusiveClaims(store)).toBe(true);
    expect(await listObjects(store)).toEqual([]);
  });

  test('lists names in byte order, with sizes and times', async () => {
    const store = await open();
    const before = await store.nowMs();
    const names = ['a', 'b-c/x', 'b/x', 'b/y/z', 'b.c/x', 'b0', 'B', 'b=/_', 'c/0-9'];
    for (const name of names) await store.create(name, utf8(name));
    const sorted = [...names].sort();
    const found = await listObjects(store);
    expect(found.map((object) => object.name)).toEqual(sorted);
    for (const object of found) {
      expect(object.sizeBytes).toBe(object.name.length);
      // Some stores round times to whole seconds.
      expect(object.storedAtMs).toBeGreaterThan(before - 2000);
      expect(object.storedAtMs).toBeLessThan(before + 60_000);
    }
    expect(await listNames(store, 'b')).toEqual(sorted.filter((name) => name.startsWith('b')));
    expect(await listNames(store, 'b/')).toEqual(['b/x', 'b/y/z']);
    expect(await listNames(store, 'b/y/z')).toEqual(['b/y/z']);
    expect(await listNames(store, 'd')).toEqual([]);
    expect(await listNames(store, 'none/at/all')).toEqual([]);
  });

  test('lists only the top-level directories', async () => {
    const store = await open();
    for (const name of ['b/x', 'b/y/z', 'a', 'c/d/e', 'B/x']) await store.create(name, utf8(name));
    expect(await store.listTopDirectories()).toEqual(['B', 'b', 'c']);
  });

  test('lists the names that follow a given name, for random sets of names', async () => {
    const random = createPrng(7);
    const store = await open();
    const word = () =>
      Array.from({ length: 1 + random.below(3) }, () => 'ab0-_=.Z'.charAt(random.below(8)))
        .join('')
        .replace(/^\./, 'x');
    const names = new Set<string>();
    while (names.size < 40) {
      // Directory names get a distinct suffix, so that none collides with an object name.
      const directories = Array.from({ length: random.below(3) }, () =>
        `${word()}+`.replace('+', 'F'),
      );
      names.add([...directories, `${word()}o`].join('/'));
    }
    for (const name of names) await store.create(name, utf8(name));
    const sorted = [...names].sort();
    for (let i = 0; i < 20; i++) {
      const prefix = random.below(2) === 0 ? '' : sorted[random.below(40)]!.slice(0, 2);
      const after = random.below(2) === 0 ? sorted[random.below(40)]! : word();
      expect(await listNames(store, prefix, after)).toEqual(
        sorted.filter((name) => name.startsWith(prefix) && name > after),
      );
    }
  });

  test('removes objects and ignores missing ones', async () => {
    const store = await open();
    for (const name of ['a/1', 'a/2', 'b/c/3']) await store.create(name, utf8(name));
    await store.remove(['a/1', 'a/none', 'none/1', 'b/c/3']);
    expect(await listNames(store)).toEqual(['a/2']);
    await store.remove([]);
    await store.create('b/c/3', utf8('again'));
    expect(await store.read('b/c/3')).toEqual(utf8('again'));
  });
}
