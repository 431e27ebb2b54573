import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { requireDataDirectory } from '../../../src/cli/node-settings/mistakes.ts';
import { startProgram } from '../../cli/program.ts';
import { FakeTerminal } from '../fake-terminal.ts';

async function start(line: string, env = {}, overrides = {}) {
  const terminal = new FakeTerminal('', env);
  const status = await doozerd(line.split(' '), terminal, async (options) =>
    requireDataDirectory({ ...options, ...overrides }),
  );
  return [status, terminal.errors];
}

it.each([
  ['--cluster prod', {}, 'a cluster name'],
  ['--seed a,b,c', {}, 'seeds'],
  ['--backup store', {}, 'a backup'],
  ['--listen :8046 --insecure', {}, 'a public address'],
  ['--join a', { DOOZERD_SECRET: 'a long enough secret' }, 'a secret'],
])('a new node with %s needs --data-dir', async (line, env, sign) => {
  expect(await start(line, env)).toEqual([2, expect.stringContaining(`${sign} needs --data-dir`)]);
  for (const choice of ['data', 'none'])
    expect(await start(`${line} --data-dir ${choice}`, env)).toEqual([0, '']);
});

it.each([
  ['-timeout 5 -l 127.0.0.1:8047 -w 127.0.0.1:8001 -a 127.0.0.1:8046', {}],
  ['-c prod -b doozer:?ca=127.0.0.1:9000', {}],
  ['-l 127.0.0.1:8046', { DOOZER_RWSECRET: 'a long enough secret' }],
  ['--replica --join a --listen :8046 --insecure', {}],
])('a new node with %s uses the default', async (line, env) => {
  expect(await start(line, env)).toEqual([0, '']);
});

it('a node that exists in the default directory opens', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'doozer-default-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true }));
  writeFileSync(join(dataDirectory, 'node'), '');
  expect(await start('--cluster prod', {}, { dataDirectory })).toEqual([0, '']);
});

it('the program exits before it starts such a node @slow', async () => {
  const { exit, said } = startProgram(['doozerd', '--cluster', 'prod', '--listen', '127.0.0.1:0']);
  expect((await exit).code).toBe(2);
  expect(said.errors).toContain('a cluster name needs --data-dir');
});
