// @slow
// The output of `doozer run`, with real processes.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { lastLines } from '../../../src/agent/supervisor/index.ts';
import { findProcessByArgument } from '../../../src/agent/supervisor/processes.ts';
import { readRecord } from '../../../src/agent/supervisor/record.ts';
import { launcher } from '../../cli/program.ts';
import { canRun, hasPrograms } from '../../support/programs.ts';
import { createTestRun, until } from './runs.ts';
import { canHideProc, startWithoutProc } from './without-proc.ts';

const numbers = (count) => Array.from({ length: count }, (_, i) => `${i + 1}\n`).join('');
const withoutNotes = (text) => text.replaceAll(/^doozer: .*\n/gm, '');

it('prints both streams separately, also when the program opens them by name', async () => {
  const script =
    'echo 1; echo a >/dev/stderr; echo 2 >/dev/stdout; echo b >&2; printf 3; printf c >&2; exit 78';
  const { exit, said } = createTestRun().start(['sh', '-c', script]);
  await exit;
  expect(said.output).toMatch(
    /^doozer: web is started\n1\n2\n3\ndoozer: web exited with status 78/,
  );
  expect(said.errors).toBe('a\nb\nc\n');
});

it('prints every line of a burst on both streams before it exits', async () => {
  const { exit, said } = createTestRun().start([
    'sh',
    '-c',
    'seq 900000 >&2 & seq 900000; wait; exit 78',
  ]);
  await exit;
  const expected = numbers(900_000);
  expect([withoutNotes(said.output) === expected, said.errors === expected]).toEqual([true, true]);
});

it('lets the program write without any supervisor, and prints that output later', async () => {
  const run = createTestRun();
  const [go, done] = [join(run.state, 'go'), join(run.state, 'done')];
  writeFileSync(done, '');
  const script =
    'until [ -e "$0" ]; do sleep 0.05; done; seq 300000; echo last >&2; echo yes >"$1"; exec sleep 1000';
  const program = ['sh', '-c', script, go, done];
  run.start(program);
  await until(() => run.now()?.keepers.length === 2 && run.pid() > 0, 'the program');
  const { keepers, program: before } = run.now();
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of keepers) process.kill(pid, signal);
  writeFileSync(go, '');
  await until(() => readFileSync(done, 'utf8') !== '', 'the end of the burst');
  await until(() => lastLines(run.folder).slice(-2).join() === '300000,last', 'the status');
  const { said } = run.start(program);
  await until(() => said.output.includes('now supervises') && said.errors !== '', 'the output');
  expect(withoutNotes(said.output) === numbers(300_000)).toBe(true);
  expect([said.errors, run.pid()]).toEqual(['last\n', before.pid]);
});

it.runIf(process.platform === 'linux' && hasPrograms('perl'))(
  'prints a large write that Node follows with process.exit()',
  async () => {
    const script = `process.stdout.write('123456789\\n'.repeat(50000)); process.exit(78)`;
    const { exit, said } = createTestRun().start([process.execPath, '-e', script]);
    await exit;
    expect(withoutNotes(said.output).length).toBe(500_000);
  },
);

it('restarts the process that relays the output if it is killed', async () => {
  const run = createTestRun();
  const go = join(run.state, 'go');
  const script = 'until [ -e "$0" ]; do sleep 0.05; done; seq 3; exit 78';
  const { exit, said } = run.start(['sh', '-c', script, go]);
  await until(() => run.pid() > 0, 'the program');
  const relay = () =>
    findProcessByArgument(`relay-${run.folder.processMarker().slice(-32)}-stdout`)?.pid;
  const first = relay();
  process.kill(-first, 'SIGKILL');
  await until(() => ![first, undefined].includes(relay()), 'the next relay');
  writeFileSync(go, '');
  await exit;
  expect(said.output).toMatch(
    /^doozer: web is started\n1\n2\n3\ndoozer: web exited with status 78/,
  );
});

it('does not block the program while nothing reads the output', async () => {
  const run = createTestRun();
  const { child, exit, said } = run.start(['sh', '-c', 'seq 500000; exec sleep 1000']);
  child.stdout.pause();
  await until(() => run.now() !== null && lastLines(run.folder).includes('500000'), 'the burst');
  child.stdout.resume();
  child.kill();
  await exit;
  expect(withoutNotes(said.output) === numbers(500_000)).toBe(true);
});

/** Starts a run whose output is not read, and resolves once its program has exited for good. */
async function finishUnread() {
  const run = createTestRun();
  const started = run.start(['sh', '-c', 'seq 500000; exit 78']);
  started.child.stdout.pause();
  const hasEnded = () => lastLines(run.folder).some((line) => line.includes('status 78'));
  await until(() => run.now() !== null && hasEnded(), 'the exit');
  return { run, ...started };
}

it('waits for a reader that starts long after the exit', async () => {
  const { child, exit, said } = await finishUnread();
  // This exceeds the wait of a run that is being stopped.
  await sleep(11_000);
  child.stdout.resume();
  expect((await exit).code).toBe(78);
  expect([withoutNotes(said.output) === numbers(500_000), said.errors]).toEqual([true, '']);
});

it.each(['a signal', '--stop'])('says what it drops if %s ends that wait', async (how) => {
  const { child, run, said } = await finishUnread();
  const exited = once(child, 'exit');
  if (how === '--stop') expect((await run.doozer('--stop', 'web').exit).code).toBe(0);
  else child.kill();
  expect(await exited).toEqual([78, null]);
  const dropped = /^doozer: up to \d{7} bytes of stdout were dropped/;
  await until(() => dropped.test(said.errors), 'the message');
  expect(lastLines(run.folder).at(-1)).toMatch(dropped);
  child.stdout.resume();
});

it.runIf(canHideProc)('delivers output and detects a taken port without /proc', async () => {
  const other = createServer((socket) => socket.destroy()).listen(0, 'localhost');
  await once(other, 'listening');
  onTestFinished(() => void other.close());
  const { folder, state } = createTestRun();
  const options = ['-state', state, '-local', '-port', String(other.address().port)];
  const program = ['sh', '-c', 'seq 300000; echo error >&2; exec sleep 1000'];
  const { child, exit, said } = startWithoutProc([
    'doozer',
    'run',
    ...options,
    'web',
    '--',
    ...program,
  ]);
  await until(
    () => said.errors.endsWith('error\n') && readRecord(folder)?.health?.state === 'failing',
    'a check',
  );
  expect(readRecord(folder).health.reason).toContain('was in use before the program started');
  child.kill();
  await exit;
  expect(withoutNotes(said.output) === numbers(300_000)).toBe(true);
  // The preload that hides /proc causes a warning.
  expect(said.errors).toMatch(/^.* NODE_OPTIONS .*\nerror\n$/);
});

it.runIf(canRun('unshare', '-Urm', 'mount', '-t', 'tmpfs', 'none', tmpdir()))(
  'keeps the program running on a full disk, and says that output may be lost',
  async () => {
    const { state } = createTestRun();
    const script =
      'cat /dev/zero >"$0/fill"; seq 900000 && sleep 0.3 && rm "$0/fill" && seq 3; exit 78';
    const mount = 'mount -t tmpfs -o size=5m none "$0" && exec "$@"';
    const doozer = [process.execPath, launcher, 'doozer', 'run', '-state', state, '-local', 'web'];
    const line = ['-Urm', 'sh', '-c', mount, state, ...doozer, '--', 'sh', '-c', script, state];
    const { stdout } = await promisify(execFile)('unshare', line, { maxBuffer: 2 ** 24 }).catch(
      (error) => error,
    );
    expect(stdout.match(/^doozer: the disk of .* is full/gm)).toHaveLength(1);
    expect(stdout).toMatch(/2\n3\ndoozer: web exited with status 78/);
  },
);
