// A likely mistake writes nothing and fails, and the nearest correct use is left alone.
import { readFile, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { Admin } from '../../src/client/admin.ts';
import { until } from '../support/until.ts';
import { useRealNode } from './real-node.ts';

const { client, fill, read, run, terminal } = useRealNode();

const failure = (status: number, text: string) => ({
  status,
  errors: expect.stringContaining(text),
});
const readText = async (path: string) => (await client().get(path))?.text();

async function follow(path: string) {
  const schema = z.object({ port: z.number() });
  const config = await client().config(path, schema, { onError: () => {} });
  onTestFinished(() => config.close());
  await until(async () => (await run(`config status ${path} --min-programs 1`)).status === 0);
}

const listFiles = async () =>
  (await client().walk('/**').toArray())
    .filter(({ path }) => !path.startsWith('/ctl/'))
    .map(({ path, revision }) => `${path} ${revision}`);

/** Runs the command, and checks that it has written nothing. */
async function expectRefusal(line: string, text: string, input?) {
  const before = await listFiles();
  expect(await run(line, input), line).toMatchObject(failure(1, text));
  expect(await listFiles()).toEqual(before);
}

describe('a document that a program rejects', () => {
  const rejection = '1 of 1 program rejects it';

  it('needs an option in every command that writes one', async () => {
    const path = '/checked/shop.yaml';
    const invalid = await client().set(path, 'port: x');
    await client().set(path, 'port: 1');
    await client().set('/invalid.yaml', 'port: x');
    await follow(path);
    for (const [line, input] of [
      [`put ${path}`, 'port: x'],
      ['import /checked', '{"shop.yaml": "port: x"}'],
      [`undo /checked --to ${invalid} --yes`, ''],
      [`rm ${path}`, ''],
      [`set ${path} -1`, 'port: x'],
      [`cp /invalid.yaml ${path}`, ''],
      [`mv /invalid.yaml ${path}`, ''],
      ['mv /checked /renamed', ''],
      [`del ${path} -1`, ''],
    ]) {
      await expectRefusal(line, rejection, input);
      const option = line.startsWith('rm') ? '--allow rejected' : '--force';
      expect((await run(`${line} ${option}`, input)).status).toBe(0);
      expect(await readText(path)).not.toBe('port: 1');
      expect(await run(`put ${path}`, 'port: 1')).toMatchObject({ status: 0, errors: '' });
    }
  });

  it('does not hinder a valid one in set, cp and mv', async () => {
    await fill('/valid', { 'shop.yaml': 'port: 1', 'next.yaml': 'port: 2' });
    await follow('/valid/shop.yaml');
    for (const line of [
      'set /valid/shop.yaml -1',
      'cp /valid/next.yaml /valid/shop.yaml',
      'mv /valid/next.yaml /valid/shop.yaml',
    ])
      expect((await run(line, 'port: 3')).status, line).toBe(0);
    expect(await read('/valid')).toEqual({ 'shop.yaml': 'port: 2' });
  });

  it('stays in the draft of edit', async () => {
    await client().set('/edited.yaml', 'port: 1');
    await follow('/edited.yaml');
    let draft = '';
    const editing = (text: string) =>
      Object.assign(terminal(), {
        async runEditor(_: string, file: string) {
          draft = file;
          await writeFile(file, text);
          return 0;
        },
      });
    await expectRefusal('edit /edited.yaml', rejection, editing('port: x'));
    expect(await readFile(draft, 'utf8')).toBe('port: x');
    await rm(dirname(draft), { recursive: true });
    expect((await run('edit /edited.yaml', editing('port: 2'))).status).toBe(0);
    expect(await readText('/edited.yaml')).toBe('port: 2');
  });

  it('costs other files one request', async () => {
    const spy = vi.spyOn(Admin.prototype, 'surveyConfig');
    onTestFinished(() => spy.mockRestore());
    const lines = ['put /plain/host a', 'import /plain', 'rm /plain/port', 'rm -rf /plain'];
    for (const line of lines) expect((await run(line, 'port: 3')).status, line).toBe(0);
    expect(spy).toHaveBeenCalledTimes(lines.length);
  });
});

it('a change that is too large to check needs an option, and --force is one', async () => {
  const lines = Array.from({ length: 130 }, (_, i) => `k${i}: 1\n`).join('');
  const before = await client().set('/large/port', '1');
  await run('import /large', lines);
  await follow('/large');
  const undo = `undo /large --to ${before} --yes --allow most-files`;
  for (const line of ['mv /large /larger', 'del --recursive /large --yes', undo])
    await expectRefusal(line, 'add --allow unchecked');
  expect((await run(`${undo} --force`)).status).toBe(0);
  expect(await read('/large')).toEqual({ port: '1' });
});

describe('a near miss in config', () => {
  it('of a declared setting needs --new, unlike an unrelated setting', async () => {
    await client().set('/near/a.yaml', 'port: 1\n');
    await follow('/near/a.yaml');
    await expectRefusal('config set /near/a.yaml prot 6432', 'did you mean port?');
    await expectRefusal('config apply /near/a.yaml', 'did you mean port?', 'port: 1\nprot: 2');
    for (const words of ['colour red', 'prot 6432 --new', 'port 2'])
      expect((await run(`config set /near/a.yaml ${words}`)).status, words).toBe(0);
    expect(await readText('/near/a.yaml')).toBe('port: 2\ncolour: red\nprot: 6432\n');
  });

  it('of a stored setting or its type needs --force if no program can judge it', async () => {
    await client().set('/alone.yaml', 'port: 1\n');
    await expectRefusal('config set /alone.yaml prot 2', 'did you mean port?');
    await expectRefusal('config set /alone.yaml port two', 'a string instead of a number');
    expect((await run('config set /alone.yaml port two --type string')).status).toBe(0);
  });

  it('of a followed path needs --force, unlike the document of another program', async () => {
    await fill('/paths', { 'shop.yaml': 'port: 1', 'shop2.yaml': 'port: 1' });
    await follow('/paths/shop.yaml');
    for (const name of ['shop.yml', 'shpo.yaml'])
      await expectRefusal(`config apply /paths/${name}`, 'mean /paths/shop.yaml?', 'port: 2');
    for (const words of ['shop2.yaml', 'billing.yaml', 'shop.yml --force'])
      expect((await run(`config apply /paths/${words}`, 'port: 2')).status, words).toBe(0);
  });
});

describe('undo', () => {
  it('needs --force to delete most of the files', async () => {
    await fill('/shop', { a: '1', b: '2' });
    const before = await client().revision();
    await client().set('/shop/c', '3');
    await expectRefusal('undo /shop --to 1 --yes', 'for minutes, write --to 1m');
    await expectRefusal(`undo /shop /shpo --to ${before} --yes`, '/shpo selects no file');
    expect(await run(`undo /shop/ --to ${before} --yes`)).toMatchObject(failure(2, 'empty name'));
    expect((await run(`undo /shop --to ${before} --yes`)).status).toBe(0);
    expect(await read('/shop')).toEqual({ a: '1', b: '2' });
    expect((await run('undo /shop --to 1 --yes --force')).status).toBe(0);
    expect(await read('/shop')).toEqual({});
  });

  it('fails if it is partial, but not for a lock', async () => {
    const before = await client().set('/part/a', '1');
    await run('import /part', 'a: 2\nb: 2');
    await client().set('/part/b', '3');
    expect(await run('undo /part --last --yes')).toMatchObject(failure(1, 'partly undone'));
    await client().set('/part/a', '4');
    await client().set('/part/lock', '', { ttl: '1h' });
    expect((await run(`undo /part --to ${before} --yes`)).status).toBe(0);
    expect(await read('/part')).toEqual({ a: '1', lock: '' });
  });
});

it('put rejects empty input, also after "-"', async () => {
  await client().set('/piped', '1');
  expect(await run('put /piped -', '')).toMatchObject(failure(2, 'standard input is empty'));
  expect(await readText('/piped')).toBe('1');
  expect((await run('put /piped -', '2')).status).toBe(0);
});

it('cp -T rejects a target that ends in an empty name', async () => {
  await fill('/template', { a: '1' });
  expect(await run('cp -rT /template /copies/')).toMatchObject(failure(2, 'write /copies'));
  expect(await read('/copies')).toEqual({});
  expect((await run('cp -rT /template /copies')).status).toBe(0);
});

it('touch keeps a lease, and adds none', async () => {
  await client().set('/touched/lock', 'me', { ttl: '1h' });
  await client().set('/touched/plain', 'x');
  for (const path of ['/touched/lock', '/touched/plain']) {
    const { lease, revision } = await client().get(path);
    expect((await run(`touch ${path}`)).status).toBe(0);
    const touched = await client().get(path);
    expect([touched.lease, touched.revision > revision]).toEqual([lease, true]);
  }
});

it.each(['get', 'find'])(
  '%s fails for a relative path, but not for a missing file',
  async (name) => {
    expect(await run(`${name} config/x`)).toMatchObject(failure(2, 'did you mean "/config/x"?'));
    expect(await run(`${name} /config/x`)).toMatchObject({ status: 0, output: '' });
  },
);
