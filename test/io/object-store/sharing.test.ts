// The modes of a directory store's files, and what other users can do with them.
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { openStore } from '../../../src/io/object-store/index.ts';

function createRoot(mode: number, uid = -1, gid = -1): string {
  const root = mkdtempSync(join(tmpdir(), 'doozer-shared-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  chownSync(root, uid, gid);
  chmodSync(root, mode);
  return root;
}

const listModes = (root: string): string[] =>
  readdirSync(root, { recursive: true })
    .toSorted()
    .map((name) => (lstatSync(join(root, name)).mode & 0o7777).toString(8));

describe.runIf(process.platform === 'linux').each([0o000, 0o077])('with the umask %d', (mask) => {
  test.each([
    ['2770', ['2770', '2770', '660', '660']],
    ['2777', ['2770', '2770', '660', '660']],
    ['2755', ['2750', '2750', '640', '640']],
    ['770', ['700', '700', '600', '644']],
  ])(
    'a store with the mode %s gives two directories, an object and a marker %j',
    async (mode, modes) => {
      const root = createRoot(Number.parseInt(mode, 8));
      const stores = [await openStore(root), await openStore(root)];
      const umask = process.umask(mask);
      onTestFinished(() => void process.umask(umask));
      await Promise.all(stores.map((store) => store.create('a/b/c', utf8('x'))));
      await stores[0].createIfAbsent('marker', utf8('x'));
      expect(listModes(root)).toEqual(modes);
    },
  );
});

describe.runIf(process.geteuid?.() === 0)('among several users @slow', () => {
  const [first, second, group] = [61_001, 61_002, 61_003];
  const moduleUrl = new URL('../../../src/io/object-store/index.ts', import.meta.url);

  /** Runs `code` with the variable `store`, and returns its output. */
  function runAs(uid: number, groups: number[], root: string, code: string): string {
    const script = `const store = await (await import('${moduleUrl}')).openStore(process.argv[1]);
      const bytes = Buffer.from('x');
      process.umask(0o077);
      process.setgroups([${groups}]);
      process.setgid(${uid});
      process.setuid(${uid});
      try { ${code} } catch (error) { console.log(error.message) }`;
    return execFileSync(process.execPath, ['--input-type=module', '-e', script, root], {
      cwd: '/',
      encoding: 'utf8',
    });
  }
  const write = `await store.create('a/b/c', bytes);`;
  const read = `console.log((await store.read('a/b/c')).length);`;
  const check = `await store.checkWritable('a/b/missing');`;

  test('a member of the group continues what another has written, and others read nothing', () => {
    const root = createRoot(0o2775, 0, group);
    expect(runAs(first, [group], root, write)).toBe('');
    expect(runAs(second, [], root, read)).toContain('not accessible');
    const more = `await store.createIfAbsent('a/b/d', bytes); await store.remove(['a/b/c', 'a/b/d']);`;
    expect(runAs(second, [group], root, check + read + more)).toBe('1\n');
    expect(readdirSync(root)).toEqual([]);
  });

  test('a group that may only read does so, even if the owner is not a member', () => {
    const root = createRoot(0o2750, first, group);
    expect(runAs(first, [], root, write)).toBe('');
    expect(listModes(root)).toEqual(['2750', '2750', '640']);
    expect(runAs(second, [group], root, read + check)).toMatch(/^1\n.*not accessible/);
  });

  test("the writer's own group gets no access in a directory from before the store was shared", () => {
    const root = createRoot(0o770, first, group);
    mkdirSync(join(root, 'a'));
    chownSync(join(root, 'a'), first, first);
    chmodSync(join(root, 'a'), 0o700);
    chmodSync(root, 0o2770);
    expect(runAs(first, [], root, write)).toBe('');
    expect(listModes(root)).toEqual(['700', '700', '600']);
  });

  test('the advised commands share a private store for good', () => {
    const root = createRoot(0o755, first, first);
    runAs(first, [group], root, write);
    const [advice] = /chgrp .*/.exec(runAs(second, [group], root, check));
    execFileSync('sh', ['-c', advice.replace('GROUP', String(group))]);
    expect(runAs(first, [group], root, write)).toBe('');
    expect(runAs(second, [group], root, check + read)).toBe('1\n');
  });
});
