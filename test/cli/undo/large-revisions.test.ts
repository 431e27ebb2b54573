// After a recovery, revisions are as large as Unix times.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { runOfflineCommand } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { Site } from '../doubts/harness.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const site = new Site();
const url = site.nodes.data('store');
const unixTime = 1_798_129_752;
const hint = (number: number) => `if you mean a Unix time, write @${number}`;
let issued: number;

async function start(options = {}) {
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const backup = { url, keyFile: null, everyMs: 50, keep: { everyMs: 1e9, dailyMs: 1e9 }, program };
  await site.start({ backup, ...options });
}

async function writeAndStore(value: string): Promise<number> {
  const revision = await site.client.set('/shop/port', value);
  await until(
    async () => (await site.run(['backup', 'get', url, '/shop/port'])).output === value,
    'the backup has the value',
  );
  return revision;
}

async function recover() {
  await site.client.close();
  await site.daemon.stop();
  const data = site.nodes.data('node');
  const { status, errors } = await runOfflineCommand('new-epoch', '--yes', '--backup', url, data);
  expect(status, errors).toBe(0);
  await start({ listen: site.daemon.address });
}

beforeAll(async () => {
  mkdirSync(url);
  await doozer(['backup', 'init', url], new FakeTerminal());
  await start();
  await writeAndStore('first');
  await recover();
  issued = await writeAndStore('wanted');
  await writeAndStore('later');
});
afterAll(() => site.nodes.end());

let restoreCount = 0;
const commands = {
  history: (at) => site.run(`history /shop/port --at ${at}`),
  export: (at) => site.run(`export /shop --at ${at}`),
  undo: (at) => site.run(`undo /shop --to ${at} --dry-run --json`),
  'backup get': (at) => site.run(['backup', 'get', url, '/shop/port', '--at', `${at}`]),
  restore: (at) => {
    const words = ['--from', url, '--cluster', 'test', '--at', `${at}`];
    return runOfflineCommand('restore', ...words, site.nodes.data(`copy-${restoreCount++}`));
  },
};

it.each(Object.keys(commands))('%s reads a bare revision above 10^9', async (name) => {
  expect(issued).toBeGreaterThan(1e9);
  const { status, output, errors } = await commands[name](issued);
  expect(status, errors).toBe(0);
  expect(output).toContain(name === 'restore' ? `revision ${issued}` : 'wanted');
});

async function expectHints(number: number) {
  for (const [name, run] of Object.entries(commands)) {
    const { status, errors } = await run(number);
    expect(status, name).not.toBe(0);
    expect(errors, name).toContain(hint(number));
  }
}

it('suggests @ for a number beyond the last revision', async () => {
  await expectHints(unixTime);
  await expectHints(unixTime * 1000);
});

it('suggests @ for a number between two epochs, and still reads the earlier epoch', async () => {
  await recover();
  expect(await writeAndStore('latest')).toBeGreaterThan(unixTime);
  await expectHints(unixTime);
  for (const name of ['history', 'undo', 'backup get'])
    expect((await commands[name](issued)).output, name).toContain('wanted');
});
