// @slow
// `doozer run NAME`, with `--logs`, `--signal` and `--forget`.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readLog } from '../../../src/agent/supervisor/index.ts';
import { OutputLog } from '../../../src/agent/supervisor/output/log.ts';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { createTestRun, until } from '../../agent/supervisor/runs.ts';
import { FakeTerminal } from '../fake-terminal.ts';

function command(state, ...words) {
  const terminal = new FakeTerminal('', {});
  const ended = doozer(['run', '--state', state, ...words, 'web'], terminal);
  return { terminal, result: ended.then((status) => [status, terminal.output + terminal.errors]) };
}

it('signals a run, follows its output until it stops, and then forgets it', async () => {
  const { folder, start, state } = createTestRun();
  const run = (...words) => command(state, ...words).result;
  const script = `trap 'echo reloaded >&2' HUP; echo ready; while :; do sleep 1000 & wait; done`;
  const { exit, said } = start(['sh', '-c', script]);
  await until(() => said.output.includes('ready'), 'the program');
  expect(await run('--logs')).toEqual([0, 'doozer: web is started\nready\n']);
  const follower = command(state, '--logs', '-f');
  expect(await run('--signal', 'hup')).toEqual([0, expect.stringContaining('sent SIGHUP to web')]);
  await until(() => follower.terminal.output.includes('ready\nreloaded\n'), 'the new line');
  expect(await run('--forget')).toEqual([1, expect.stringContaining('stop it first')]);
  await run('--stop');
  await exit;
  expect(await follower.result).toEqual([0, expect.stringMatching(/on request \(stop\)\n$/)]);
  expect(await run('--signal', 'HUP')).toEqual([1, expect.stringContaining('is not running')]);
  expect(await run('--forget')).toEqual([0, 'web is forgotten\n']);
  expect(existsSync(folder.path)).toBe(false);
});

it('exits with 1 until the program has passed its first health check', async () => {
  const { now, start, state } = createTestRun();
  const ready = join(state, 'ready');
  start(['sleep', '1000'], '--check', `cmd:test -e ${ready}`);
  await until(() => Boolean(now()?.record?.health?.reason), 'a failed check');
  expect(await command(state).result).toEqual([
    1,
    expect.stringMatching(/it is not healthy\n+next +unless it is still starting/),
  ]);
  writeFileSync(ready, '');
  await until(() => now()?.record?.health?.state === 'passing', 'a passing check');
  expect((await command(state).result)[0]).toBe(0);
});

it('forgets a run with unsaved data only with --force', async () => {
  const { folder, state } = createTestRun();
  folder.writeFirstLine('keeper', '0 0 end');
  folder.writeFirstLine(
    'kept',
    JSON.stringify([{ folder: '/srv/shop', isCopy: false, problem: 'full' }]),
  );
  expect(await command(state, '--forget').result).toEqual([
    1,
    expect.stringContaining('may have unsaved data in /srv/shop'),
  ]);
  expect(await command(state, '--forget', '--force').result).toEqual([0, 'web is forgotten\n']);
});

it('follows the log across a rotation, and reports what it missed', async () => {
  const { folder } = createTestRun();
  const log = new OutputLog(folder.path);
  const append = (text) => log.append({ bytes: Buffer.from(text), stream: 'stdout' });
  const full = `${'x'.repeat(1023)}\n`.repeat(limits.runOutputBytesMax / 1024);
  folder.writeFirstLine('keeper', `${process.pid} ${readProcess(process.pid).start} 1`);
  try {
    const follower = readLog(folder, new AbortController().signal);
    const next = async () => String((await follower.next()).value);
    append(full);
    expect((await next()).length).toBe(full.length);
    expect(append('before\n')).toBe(true);
    append('after\n');
    expect(await next()).toBe('before\nafter\n');
    append(full);
    const [note, ...lines] = (await next()).split(/(?<=\n)/);
    const missing = full.length - lines.join('').length;
    expect(note).toMatch(`doozer: ${missing} bytes are missing here`);
  } finally {
    folder.writeFirstLine('keeper', '');
  }
});
