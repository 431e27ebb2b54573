// Refusals whose advice is another spelling, and those that the cases in test/cli/doubts cannot express.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();

const refusal = (text: string) => ({ status: 2, errors: expect.stringContaining(text) });

it('put refuses an empty pipe, but not an empty file', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'doozer-put-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const [pipe, file] = [join(directory, 'pipe'), join(directory, 'file')];
  execFileSync('mkfifo', [pipe]);
  writeFileSync(file, '');
  const putFromPipe = async (text: string, ...options: string[]) =>
    (
      await Promise.all([run(['put', '/put/key', `@${pipe}`, ...options]), writeFile(pipe, text)])
    )[0];
  expect((await putFromPipe('value')).status).toBe(0);
  expect(await putFromPipe('', '--force')).toMatchObject(refusal('add --allow-empty'));
  expect(await read('/put')).toEqual({ key: 'value' });
  expect((await putFromPipe('', '--allow-empty')).status).toBe(0);
  await run(['put', '/put/file', `@${file}`]);
  await run('put /put/null @/dev/null');
  expect(await read('/put')).toEqual({ key: '', file: '', null: '' });
});

it('quota changes nothing for a path that ends in an empty name', async () => {
  const list = async () => (await client().admin.quotas()).map(({ path }) => path);
  expect(await run('quota /tenants/ --files 1')).toMatchObject(refusal('write /tenants\n'));
  expect(await run('quota / --files 1')).toMatchObject(refusal('add --yes'));
  expect(await list()).toEqual([]);
  expect((await run('quota /tenants --files 1')).status).toBe(0);
  expect((await run('quota /tenants/')).status).toBe(0);
  expect(await run('quota /tenants/ --remove')).toMatchObject(refusal('write /tenants\n'));
  expect(await list()).toEqual(['/tenants']);
  expect((await run('quota /tenants/ --remove --yes')).status).toBe(0);
  expect(await list()).toEqual([]);
});

it('route neither removes nor changes the main route for an empty name', async () => {
  for (const line of ['/ web', ' web --tag blue', '/ web --tag blue'])
    expect((await run(`route shop.example${line}`)).status).toBe(0);
  const changes = ['--remove', 'api', 'web', 'web --tag canary', 'web --tag blue --sticky'];
  for (const words of changes)
    expect(await run(`route shop.example/ ${words}`), words).toMatchObject(
      refusal('If you mean the main route, write shop.example\n'),
    );
  expect((await run('route shop.example/ api --yes')).output).toContain('api, was web (blue)');
  expect((await run('route --remove shop.example')).output).toContain('removed, was api');
});

const nest = (depth: number) => Array(depth).fill('a').join('/');

it.each([
  ['yaml', limits.exportYamlDepthMax],
  ['json', limits.pathBytesMax / 2 - 10],
])('imports an export as %s of %i levels', async (format, depth) => {
  await fill(`/${format}`, { [nest(depth)]: 'x' });
  const { output } = await run(`export /${format} --format ${format}`);
  expect((await run(`import /${format}2`, output)).status).toBe(0);
  expect(await read(`/${format}2`)).toEqual({ [nest(depth)]: 'x' });
});

it('names the limit for a tree that is too deep for YAML or a configuration', async () => {
  await fill('/deep', { [nest(1000)]: 'x' });
  expect(await run('export /deep --format yaml')).toMatchObject(
    refusal(`${limits.exportYamlDepthMax} levels`),
  );
  for (const line of ['config get /deep', 'config get /deep --json', 'config set /deep b 1'])
    expect(await run(line)).toMatchObject(refusal(`${limits.documentDepthMax} levels`));
  await fill('/shallow', { [nest(limits.documentDepthMax)]: 'x' });
  expect((await run('config get /shallow')).status).toBe(0);
});

it('undo repeats only the lifted doubts in its advice', async () => {
  await fill('/moved', { a: 'only copy' });
  const [id] = /\d+:[0-9a-f]{8}/.exec((await run('mv /moved /target')).errors);
  await fill('/moved', { a: 'later' });
  const { errors } = await run(`undo --change ${id} --yes --allow most-files`);
  const [, advised] = /run: doozer (undo .*)/.exec(errors);
  expect(advised).toMatch(/ --allow most-files --allow later-writes$/);
  expect((await run(`${advised} --yes`)).status).toBe(0);
  expect([await read('/moved'), await read('/target')]).toEqual([{ a: 'only copy' }, {}]);
});

it('cp refuses a single file with a lease', async () => {
  await client().set('/expiring/x', '1', { lease: await client().grant(300_000) });
  for (const verb of ['cp', 'cp -r'])
    expect(await run(`${verb} /expiring/x /lasting/x`)).toMatchObject(
      refusal('add --allow permanent-copy'),
    );
  expect(await read('/lasting')).toEqual({});
});
