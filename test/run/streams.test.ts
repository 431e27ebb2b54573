// The output of `doozer run`, with real processes.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lastLines } from '../../src/run/index.ts';
import { aRun, until } from './runs.ts';

const numbers = (count) => Array.from({ length: count }, (_, i) => `${i + 1}\n`).join('');
const withoutNotes = (text) => text.replaceAll(/^doozer: .*\n/gm, '');

it('prints both streams separately, also when the program opens them by name', async () => {
  const script =
    'echo 1; echo a >/dev/stderr; echo 2 >/dev/stdout; echo b >&2; printf 3; printf c >&2; exit 78';
  const { exit, said } = aRun().start(['sh', '-c', script]);
  await exit;
  expect(said.output).toMatch(/^doozer: web is started\n1\n2\n3\ndoozer: web ended with status 78/);
  expect(said.errors).toBe('a\nb\nc\n');
});

it('prints every line of a burst on both streams before it exits', async () => {
  const { exit, said } = aRun().start(['sh', '-c', 'seq 900000 >&2 & seq 900000; wait; exit 78']);
  await exit;
  const expected = numbers(900_000);
  expect([withoutNotes(said.output) === expected, said.errors === expected]).toEqual([true, true]);
});

it('lets the program write without any supervisor, and prints that output later', async () => {
  const run = aRun();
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
  await until(() => said.output.includes('watches over') && said.errors !== '', 'the output');
  expect(withoutNotes(said.output) === numbers(300_000)).toBe(true);
  expect([said.errors, run.pid()]).toEqual(['last\n', before.pid]);
});

it('does not block the program while nothing reads the output', async () => {
  const run = aRun();
  const { child, exit, said } = run.start(['sh', '-c', 'seq 500000; exec sleep 1000']);
  child.stdout.pause();
  await until(() => run.now() !== null && lastLines(run.folder).includes('500000'), 'the burst');
  child.stdout.resume();
  child.kill();
  await exit;
  expect(withoutNotes(said.output) === numbers(500_000)).toBe(true);
});
