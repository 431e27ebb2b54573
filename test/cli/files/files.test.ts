import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { until } from '../../support/until.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { client, fill, read, run, terminal } = useRealNode();
const failure = (status: number, text: string) => ({
  status,
  errors: expect.stringContaining(text),
});

describe('doozer put', () => {
  it('takes the value from an argument, standard input or a file', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'doozer-put-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, 'v'), Buffer.of(0, 255));
    await run('put /put/number -1.5');
    await run('put /put/dash -- --json');
    await run('put /put/at @@me');
    await run(['put', '/put/empty', '']);
    await run('put /put/input', 'a\r\n');
    await run(['put', '/put/file', `@${join(directory, 'v')}`]);
    const files = {
      number: '-1.5',
      dash: '--json',
      at: '@me',
      empty: '',
      input: 'a\r\n',
      file: '\0\xff',
    };
    expect(await read('/put', 'latin1')).toEqual(files);
    expect(await run('put /put/at')).toMatchObject(failure(2, 'standard input is empty'));
    expect(await run(['put', '/put/at', `@${directory}/none`])).toMatchObject(
      failure(2, 'no such file'),
    );
    expect(await run('put /put/at x --dry-run')).toMatchObject(failure(2, 'unknown option'));
    expect(await read('/put', 'latin1')).toEqual(files);
  });

  it('exits with 1 if a condition is not met', async () => {
    const revision = Number((await run('put /if/a 1 --if-absent')).output);
    expect(await run('put /if/a 2 --if-absent')).toMatchObject({ status: 1 });
    expect(await run(`put /if/a 3 --if-revision ${revision + 1}`)).toMatchObject({ status: 1 });
    expect(await run(`put /if/a 4 --if-revision ${revision}`)).toMatchObject({ status: 0 });
    expect(await run(`rm /if/a --if-revision ${revision}`)).toMatchObject({ status: 1 });
    expect(await read('/if')).toEqual({ a: '4' });
  });
});

it('reads and lists files, and exits with 1 for a missing path', async () => {
  await fill('/list', { 'a/b': '1', 'a/c/d': '2', e: '345' });
  expect(await run('cat /list/e /list/x /list/a/b')).toMatchObject({
    ...failure(1, '/list/x'),
    output: '3451',
  });
  expect((await run('ls /list/')).output).toBe('a/\ne\n');
  expect((await run('ls -l /list')).output).toMatch(/^ +- +2 {2}a\/\n +\d+ +3 {2}e +\S.*\n$/);
  expect((await run('tree /list')).output).toBe(
    '/list\n├── a/\n│   ├── b\n│   └── c/\n│       └── d\n└── e\n\n3 files\n',
  );
  for (const verb of ['ls', 'tree', 'rm', 'rm -r', 'export']) {
    expect(await run(`${verb} /none`)).toMatchObject(failure(1, 'no such file'));
  }
});

it('deletes a directory only with -r, and never takes a glob or "//" for a path', async () => {
  await fill('/rm', { ...numbered(130), x: '' });
  expect(await run('rm /rm')).toMatchObject(failure(2, 'rm -r /rm'));
  expect(await run('rm -r /')).toMatchObject(failure(2, '--yes'));
  for (const path of ['/rm/*', '//', '/ctl'])
    expect(await run(`rm -rf ${path}`)).toMatchObject({ status: 2 });
  expect(await run('rm -r /rm/0 /rm/1 /rm/2')).toMatchObject({ status: 0 });
  expect(await run('rm -f /none')).toMatchObject({ status: 0, errors: '' });
  expect(await read('/rm')).toEqual({ x: '' });
});

describe('doozer cp and mv', () => {
  it('follow the Unix rules for the target', async () => {
    await fill('/cp', { 'a/..': '1', 'a/-x': '2' });
    expect(await run('cp /cp/a /cp/b')).toMatchObject(failure(2, '--recursive'));
    expect(JSON.parse((await run('cp -r /cp/a /cp/b --json')).output)).toMatchObject({
      files: 2,
      atomic: true,
    });
    await run('mv /cp/a /cp/b');
    await run('cp /cp/b/.. /cp/c/');
    expect(await run('mv /cp/b/-x /cp/c/.. --if-absent')).toMatchObject({ status: 1 });
    expect(await run('mv /cp/b /cp/b/a')).toMatchObject(failure(2, 'inside the source'));
    expect(await run('mv /cp/b /cp/c/..')).toMatchObject(failure(2, 'in the way'));
    expect(await read('/cp')).toEqual({
      'b/..': '1',
      'b/-x': '2',
      'b/a/..': '1',
      'b/a/-x': '2',
      'c/..': '1',
    });
  });

  it('warn when they need several transactions @slow', async () => {
    const files = { ...numbered(150), big: 'x'.repeat(limits.valueBytesMax) };
    await fill('/big/a', files);
    expect(await run('cp -r /big/a /big/b')).toMatchObject(failure(0, 'not atomic'));
    expect(await run('mv /big/b /big/c')).toMatchObject(failure(0, 'doozer mv -T /big/b /big/c'));
    expect([await read('/big/b'), await read('/big/c')]).toEqual([{}, files]);
  });

  it('let only one of several concurrent moves succeed', async () => {
    await fill('/race', { job: 'x' });
    const results = await Promise.all([1, 2, 3].map((n) => run(`mv /race/job /race/${n}`)));
    expect(results.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([0, 1, 1]);
    expect(Object.values(await read('/race'))).toEqual(['x']);
  });
});

describe('doozer edit', () => {
  async function edit(path: string, text: string, meanwhile: () => Promise<number>) {
    const used = terminal();
    let draft = '';
    used.runEditor = (_, file) => {
      draft = file;
      onTestFinished(() => rmSync(dirname(file), { recursive: true, force: true }));
      writeFileSync(file, text);
      return meanwhile();
    };
    return { ...(await run(`edit ${path}`, used)), draft };
  }

  it('writes the new text without the newline that the editor added', async () => {
    await fill('/edit', { a: 'blue' });
    expect(await edit('/edit/a', 'red\n', async () => 0)).toMatchObject({ status: 0 });
    expect(await edit('/edit/a', 'red\n', async () => 0)).toMatchObject(failure(0, 'unchanged'));
    expect(await edit('/edit/a', 'green', async () => 1)).toMatchObject(failure(2, 'status 1'));
    expect(await read('/edit')).toEqual({ a: 'red' });
  });

  it.each(['put /conflict theirs', 'rm /conflict'])(
    'keeps the draft after a concurrent "%s"',
    async (line) => {
      await run('put /conflict old');
      const { draft, ...result } = await edit(
        '/conflict',
        'mine',
        async () => (await run(line)).status,
      );
      expect(result).toMatchObject(failure(1, draft));
      expect(readFileSync(draft, 'utf8')).toBe('mine');
      expect((await run('get /conflict')).output).not.toBe('mine');
    },
  );
});

it('runs the program of "watch" once per change, in order, until a signal arrives', async () => {
  const first = await client().set('/watch/a', 'one');
  await client().delete('/watch/a');
  const used = terminal();
  const watching = run(`watch /watch/* --revision ${first} -- reload --json`, used);
  await until(() => used.children.length === 1, 'the first run');
  used.children[0]?.end(3);
  await until(() => used.children.length === 2, 'the second run');
  used.receive('SIGTERM');
  used.children[1]?.end(0);
  expect(await watching).toMatchObject(failure(143, 'reload exited with status 3'));
  expect(used.children).toMatchObject([
    {
      words: ['reload', '--json'],
      env: { DOOZER_WATCH_PATH: '/watch/a', DOOZER_WATCH_VALUE: 'one' },
    },
    { signals: ['SIGTERM'], env: { DOOZER_WATCH_EVENT: 'del', DOOZER_WATCH_VALUE: undefined } },
  ]);
});
