import { expect, test } from 'vitest';
import { decodeManifest } from '../../../../src/agent/supervisor/keep/save-list.ts';
import { utf8 } from '../../../../src/base/index.ts';

const entry = (path: string, kind = 'file', more = {}) => ({
  ...{ path, kind, mode: 0o644, uid: 0, gid: 0, changedMs: -5, parts: [] },
  ...more,
});
const link = (path: string) => entry(path, 'link', { target: '/etc' });
const listOf = (entries: unknown) => ({ format: 1, savedAt: 'now', isConsistent: true, entries });
const decode = (entries: unknown) => decodeManifest('save', utf8(JSON.stringify(listOf(entries))));

test('reads files, directories and links', () => {
  const entries = [
    entry('d', 'folder'),
    entry('d/\xe9', 'file', { parts: [['p', 0, 1]] }),
    link('d/l'),
  ];
  expect(decode(entries)).toEqual(listOf(entries));
});

test.each([
  ['dot segments', [entry('../x')]],
  ['characters that are dots in Latin-1', [entry('\u012e\u012e/x')]],
  ['a link below a link', [link('l'), link('l/x')]],
])('rejects a path that leaves the directory through %s', (_, entries) => {
  expect(() => decode(entries)).toThrow('"save" names files outside its directory');
});

test.each([
  [null],
  [[null]],
  [[entry('a', 'pipe')]],
  [[entry('a', 'file', { parts: [['p', -1, 1]] })]],
])('reports malformed entries as corruption: %j', (entries) => {
  expect(() => decode(entries)).toThrow('"save" is not a valid list of files');
});

test('reports malformed JSON as corruption', () => {
  expect(() => decodeManifest('save', utf8('{'))).toThrow('"save" is not valid JSON');
});
