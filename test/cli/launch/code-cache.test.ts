import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  CodeCache,
  cacheFilesMax,
  findCacheDirectory,
} from '../../../src/cli/launch/code-cache.ts';

const data = Buffer.from('compiled\ncode');
const source = Buffer.from('source 1');
const isRoot = process.geteuid?.() === 0;
const otherUser = 54321;

const open = (directory: string) => new CodeCache(directory, '/program', source);
const write = (directory: string) => open(directory).write(['get'], () => data);

/** Creates a home directory with one cached program. */
function setUp() {
  const home = fs.mkdtempSync(join(tmpdir(), 'code-cache-'));
  onTestFinished(() => fs.rmSync(home, { recursive: true }));
  const directory = join(home, '.cache', 'doozer');
  write(directory);
  return { home, directory, file: join(directory, fs.readdirSync(directory)[0]) };
}
type Paths = ReturnType<typeof setUp>;

test.each([
  [{ HOME: '/h' }, '/h/.cache/doozer'],
  [{ HOME: '/h', XDG_CACHE_HOME: '/x' }, '/x/doozer'],
  [{ HOME: '/h', XDG_CACHE_HOME: 'x' }, '/h/.cache/doozer'],
  [{ HOME: '/h', DOOZER_CODE_CACHE: '/c/' }, '/c'],
  [{ HOME: '/h', DOOZER_CODE_CACHE: 'off' }, null],
  [{ HOME: '' }, null],
  [{}, null],
])('the environment %j selects the directory %s', (env, directory) => {
  expect(findCacheDirectory(env)).toBe(directory);
});

test('stores the code in a private file', () => {
  const { directory, file } = setUp();
  expect(open(directory).read()).toEqual({ uses: ['get'], data });
  expect([directory, file].map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
});

test('ignores the code of another source of the same length', () => {
  const { directory } = setUp();
  expect(new CodeCache(directory, '/program', Buffer.from('source 2')).read()).toBeNull();
});

test('ignores a file with any byte changed, or truncated anywhere', () => {
  const { directory, file } = setUp();
  const intact = fs.readFileSync(file);
  for (let at = 0; at < intact.length; at++) {
    for (const bytes of [intact.with(at, intact[at] ^ 1), intact.subarray(0, at)]) {
      fs.writeFileSync(file, bytes);
      expect(open(directory).read()).toBeNull();
    }
  }
});

function expectReplaced(change: (paths: Paths) => void) {
  const paths = setUp();
  change(paths);
  expect(open(paths.directory).read()).toBeNull();
  write(paths.directory);
  expect(open(paths.directory).read()).not.toBeNull();
}

test.each<[string, (paths: Paths) => void]>([
  ['a file that the group can write', ({ file }) => fs.chmodSync(file, 0o620)],
  [
    'a symbolic link',
    ({ file, home }) => {
      fs.renameSync(file, join(home, 'target'));
      fs.symlinkSync(join(home, 'target'), file);
    },
  ],
  [
    'a named pipe',
    ({ file }) => {
      fs.rmSync(file);
      execFileSync('mkfifo', ['-m', '600', file]);
    },
  ],
])('ignores and replaces %s', (_, change) => expectReplaced(change));

test.runIf(isRoot)('ignores and replaces a file of another user', () => {
  expectReplaced(({ file }) => fs.chownSync(file, otherUser, 0));
});

function expectUnused(directory: string) {
  expect(open(directory).read()).toBeNull();
  for (const name of fs.readdirSync(directory)) fs.rmSync(join(directory, name));
  write(directory);
  expect(fs.readdirSync(directory)).toEqual([]);
}

test.each([
  ['directory', 0o770],
  ['directory', 0o1777],
  ['home', 0o777],
] as const)('does not use the cache if others can write to the %s (case %#)', (name, mode) => {
  const paths = setUp();
  fs.chmodSync(paths[name], mode);
  expectUnused(paths.directory);
});

test.runIf(isRoot).each(['directory', 'home'] as const)(
  'does not use the cache if another user owns the %s',
  (name) => {
    const paths = setUp();
    fs.chownSync(paths[name], otherUser, 0);
    expectUnused(paths.directory);
  },
);

test.runIf(isRoot)("follows the user's link in a shared directory, but not another user's", () => {
  const { home, directory } = setUp();
  fs.chmodSync(home, 0o1777);
  const link = join(home, 'link');
  fs.symlinkSync(directory, link);
  expect(open(link).read()).not.toBeNull();
  fs.lchownSync(link, otherUser, 0);
  expectUnused(link);
});

test.runIf(isRoot)("creates nothing in another user's home directory", () => {
  const { home, directory } = setUp();
  fs.rmSync(join(home, '.cache'), { recursive: true });
  fs.chownSync(home, otherUser, 0);
  write(directory);
  expect(fs.readdirSync(home)).toEqual([]);
});

test('does not create a missing home directory', () => {
  const { home } = setUp();
  write(join(home, 'missing', '.cache', 'doozer'));
  expect(fs.readdirSync(home)).toEqual(['.cache']);
});

test('a failed write keeps the old file and leaves no temporary one', () => {
  const { directory } = setUp();
  open(directory).write([], () => {
    throw new Error('no space left');
  });
  expect(fs.readdirSync(directory)).toHaveLength(1);
  expect(open(directory).read()).toEqual({ uses: ['get'], data });
});

test('deletes the oldest cache files and leftovers, and no other files', () => {
  const { directory, file } = setUp();
  const [leftover, other] = [`${file}.abc123`, join(directory, 'notes.txt')];
  for (const path of [leftover, other]) {
    fs.writeFileSync(path, '');
    fs.utimesSync(path, 1, 1);
  }
  for (let i = 0; i < 2 * cacheFilesMax; i++)
    new CodeCache(directory, `/program${i}`, source).write([], () => data);
  expect(fs.readdirSync(directory)).toHaveLength(cacheFilesMax + 1);
  expect([leftover, other].map((path) => fs.existsSync(path))).toEqual([false, true]);
});
