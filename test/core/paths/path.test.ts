import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nodeId, utf8 } from '../../../src/base/index.ts';
import {
  ancestorPaths,
  baseName,
  bootFile,
  comparePaths,
  endOfSubtree,
  isBelow,
  isInSlots,
  isLaterSibling,
  isSlot,
  joinPath,
  nameServiceFile,
  nodeDirectoryPath,
  nodeFile,
  parentPath,
  parsePath,
  path,
  slotName,
  slotPath,
} from '../../../src/core/paths/index.ts';

const names = 'ABCXYZabcxyz0189.-_:@+=~,'.split('');
const name = fc.string({ unit: fc.constantFrom(...names), minLength: 1, maxLength: 4 });
const anyPath = fc
  .array(name, { maxLength: 4 })
  .map((parts) => path(parts.length === 0 ? '/' : parts.map((part) => `/${part}`).join('')));

describe('parsePath()', () => {
  const good = ['/', '/a', '/a/b', '/A-Z.0', '/.', '/..', '/a/../b', '/_:@+=~,', '/ctl/cal/0'];
  for (const text of good) {
    test(`accepts ${text}`, () => {
      expect(parsePath(text)).toBe(text);
    });
  }
  const bad = [
    '',
    'a',
    'a/b',
    '//',
    '/a/',
    '//a',
    '/a//b',
    '/a b',
    '/ü',
    '/a*',
    '/a?',
    '/a\0',
    '/a/b/',
  ];
  for (const text of [...bad, '/a\x7f', '/a\n', '\x7f', '/€', '/a%', '/(', ' /a']) {
    test(`rejects ${JSON.stringify(text)}`, () => {
      expect(parsePath(text)).toBe(null);
      expect(() => path(text)).toThrow(/a path must be/);
    });
  }

  test('accepts exactly the characters allowed in names', () => {
    const taken: string[] = [];
    for (let code = 0; code < 300; code++) {
      const character = String.fromCharCode(code);
      if (parsePath(`/${character}`) !== null) taken.push(character);
    }
    expect(taken.join('')).toBe(
      '+,-.0123456789:=@ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~',
    );
  });
});

test('a joined path splits back into its parent and name', async () => {
  await fc.assert(
    fc.property(anyPath, name, (parent, last) => {
      const child = joinPath(parent, last);
      expect(parentPath(child)).toBe(parent);
      expect(baseName(child)).toBe(last);
      expect(isBelow(child, parent)).toBe(true);
      expect(ancestorPaths(child)).toEqual([parent, ...ancestorPaths(parent)]);
    }),
  );
});

test('the root has no parent, no name and no ancestors', () => {
  expect(parentPath(path('/'))).toBe(null);
  expect(baseName(path('/'))).toBe('');
  expect(ancestorPaths(path('/'))).toEqual([]);
  expect(ancestorPaths(path('/a/b'))).toEqual(['/a', '/']);
});

test('isBelow() distinguishes a descendant from a sibling with the same prefix', () => {
  expect(isBelow(path('/ab'), path('/a'))).toBe(false);
  expect(isBelow(path('/a/b'), path('/a'))).toBe(true);
  expect(isBelow(path('/a'), path('/a'))).toBe(false);
  expect(isBelow(path('/'), path('/'))).toBe(false);
});

describe('walk order', () => {
  test('sorts depth first, and names bytewise', () => {
    const sorted = [
      '/',
      '/A',
      '/a',
      '/a/b',
      '/a/b/c',
      '/a/c',
      '/a+',
      '/a-',
      '/a-b',
      '/a.b',
      '/a0',
      '/ab',
    ];
    expect(sorted.map(path).reverse().sort(comparePaths)).toEqual(sorted);
  });

  test('matches a walk that sorts the names in each directory', async () => {
    const byNames = (a: string, b: string): number => {
      const [x, y] = [a.split('/'), b.split('/')];
      for (let i = 1; i < Math.max(x.length, y.length); i++) {
        const [p, q] = [x[i], y[i]];
        if (p === undefined) return -1;
        if (q === undefined) return 1;
        if (p !== q) return p < q ? -1 : 1;
      }
      return 0;
    };
    await fc.assert(
      fc.property(anyPath, anyPath, (a, b) => {
        const [x, y] = [a === '/' ? '' : a, b === '/' ? '' : b];
        expect(Math.sign(comparePaths(a, b))).toBe(Math.sign(byNames(x, y)) + 0);
      }),
    );
  });

  test('only descendants sort between a directory and its endOfSubtree()', async () => {
    await fc.assert(
      fc.property(anyPath, anyPath, (directory, other) => {
        const inside =
          comparePaths(other, directory) > 0 && comparePaths(other, endOfSubtree(directory)) < 0;
        expect(inside).toBe(isBelow(other, directory));
      }),
    );
  });
});

describe('the layout of /ctl', () => {
  const id = nodeId('ABCDEFGHIJKLMN27');
  test('builds the reserved paths', () => {
    expect(slotPath('3')).toBe('/ctl/cal/3');
    expect(slotName(path('/ctl/cal/3'))).toBe('3');
    expect(nodeFile(id, 'addr')).toBe('/ctl/node/ABCDEFGHIJKLMN27/addr');
    expect(nodeDirectoryPath(id)).toBe('/ctl/node/ABCDEFGHIJKLMN27');
    expect(nameServiceFile('local', id)).toBe('/ctl/ns/local/ABCDEFGHIJKLMN27');
    expect(bootFile('local')).toBe('/ctl/boot/local');
    expect(() => slotPath('a b')).toThrow();
  });

  test('a slot is a file directly in /ctl/cal', () => {
    expect(['/ctl/cal', '/ctl/cal/1', '/ctl/cal/1/2', '/ctl/calx/1'].map(path).map(isSlot)).toEqual(
      [false, true, false, false],
    );
    expect(['/ctl/cal', '/ctl/cal/1/2', '/ctl/calx', '/ctl'].map(path).map(isInSlots)).toEqual([
      true,
      true,
      false,
      false,
    ]);
  });
});

test('the bytewise sibling check agrees with the string functions', async () => {
  const unit = fc.constantFrom('/', '/', 'a', 'b', '-', '~', '!', '\u00e9');
  const rest = fc.string({ unit, maxLength: 5 });
  const toPathBytes = (text, before) => {
    const bytes = utf8(`${before}${text}x`);
    return { bytes, offset: before.length, length: bytes.length - before.length - 1 };
  };
  let found = 0;
  await fc.assert(
    fc.property(anyPath, fc.nat(9), rest, (last, kept, added) => {
      fc.pre(last !== '/');
      const text = last.slice(0, -kept || undefined) + added;
      const next = parsePath(text);
      const isNext =
        next !== null && parentPath(next) === parentPath(last) && comparePaths(last, next) < 0;
      const nameAt = last.lastIndexOf('/') + 1;
      expect(isLaterSibling(toPathBytes(last, ''), nameAt, toPathBytes(text, 'before'))).toBe(
        isNext,
      );
      if (isNext) found++;
    }),
    { numRuns: 2000 },
  );
  expect(found).toBeGreaterThan(50);
});
