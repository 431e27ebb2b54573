import { beforeAll, expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { client, fill, run } = useRealNode();

beforeAll(() =>
  fill('/d', { 'small/a': 'x', 'large/a': 'x'.repeat(5000), 'large/b/c': '', file: 'xy' }),
);

it('lists a directory and its entries, largest first', async () => {
  const { output, status } = await run('du /d/');
  expect(status).toBe(0);
  expect(output.replace(/ +/g, ' ').split('\n')).toEqual([
    ' SIZE QUOTA VALUES FILES PATH',
    ' 7.1 KiB 0.0 % 4.9 KiB 4 /d/',
    ' 6.0 KiB 0.0 % 4.9 KiB 2 /d/large/',
    ' 571 B 0.0 % 1 B 1 /d/small/',
    ' 409 B 0.0 % 2 B 1 /d/file',
    '',
    expect.stringMatching(/^The data uses .* quota\.$/),
    '',
  ]);
});

it.each([
  ['/d --depth 0', ['/d']],
  ['/d/large -d 2', ['/d/large', '/d/large/a', '/d/large/b', '/d/large/b/c']],
  ['/d/file', ['/d/file']],
])('prints JSON for %s', async (args, paths) => {
  const lines = (await run(`du --json ${args}`)).output.trimEnd().split('\n');
  expect(lines.map((line) => JSON.parse(line).path)).toEqual(paths);
});

it('adds up the entries of several pages @slow', async () => {
  const count = limits.pageEntriesMax + 100;
  await fill('/many', numbered(count));
  const [total, ...below] = await client().admin.usage('/many', 2);
  expect(below).toHaveLength(3 + count);
  expect(await client().admin.usage('/many', 0)).toEqual([total]);
  expect(total).toMatchObject({ path: '/many', isDirectory: true, files: count });
  expect((await run('du')).output).toMatch(/ \/\n.* \/many\/\n.*Leases and sessions/s);
});

it.each([
  ['du /missing', 1, 'no such file or directory'],
  ['du d', 2, 'did you mean "/d"'],
  ['du --depth -1', 2, 'expected a whole number'],
])('"%s" exits with %i', async (line, status, message) => {
  expect(await run(line)).toEqual({ status, output: '', errors: expect.stringContaining(message) });
});
