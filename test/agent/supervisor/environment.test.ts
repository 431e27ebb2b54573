import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runCommand } from '../../../src/agent/supervisor/keep/command.ts';
import { createTestRun, until } from './runs.ts';

const env = {
  'spring.profiles.active': 'prod',
  'my-key': `two\nlines with 'quotes', "$HOME", \${PATH}, \\ and =`,
  'größe x': '',
  '-i': 'not an option',
  ...(process.platform === 'linux' && { 7: 'number' }),
  IFS: ':',
  OPTIND: 'no number',
  // The supervisor's shell scripts use these names.
  status: 'mine',
  pid: 'mine',
};

it('passes variables of any name to the program, also after the supervisor was replaced @slow', async () => {
  const run = createTestRun('web', env);
  const { said } = run.start(['env', '-0']);
  const starts = () => said.output.split('doozer: web is started\n').slice(1);
  const expectAll = (text) => {
    const received = Buffer.from(text, 'latin1').toString().split('\0');
    const expected = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    expect(received).toEqual(expect.arrayContaining(expected));
    expect(received.filter((one) => one.startsWith('DOOZER_RUN_ENV'))).toEqual([]);
  };
  await until(() => starts().length > 1 && run.now()?.keepers.length === 2, 'the first start');
  expectAll(starts()[0]);
  const [first] = run.now().keepers;
  process.kill(first, 'SIGKILL');
  await until(
    () => run.now()?.keepers.length === 2 && run.now()?.keepers[0] !== first,
    'a new supervisor',
  );
  const count = starts().length;
  await until(() => starts().length > count + 1, 'a start by the new supervisor');
  expectAll(starts()[count]);
});

it.each([
  ['printenv spring.profiles.active >out 2>&1 # comment', 'prod\n'],
  ['echo "$status" >out', 'mine\n'],
  ['cd . && printenv status >out', 'mine\n'],
])('passes variables to a -save or -load command: %s', async (line, expected) => {
  const { folder, state } = createTestRun();
  folder.create();
  const given = { 'spring.profiles.active': 'prod', status: 'mine' };
  const command = { optionName: '-save', line, cwd: state, env: given, timeoutMs: 30_000 };
  await runCommand(folder, command, new AbortController().signal);
  expect(readFileSync(join(state, 'out'), 'utf8')).toBe(expected);
});

it.runIf(existsSync('/proc/self'))('keeps the values out of the process list', async () => {
  const run = createTestRun('web', { 'db.password': 'very-secret' });
  run.start(['sh', '-c', 'cat /proc/$PPID/cmdline >"$0"; exit 78', join(run.state, 'args')]);
  await until(() => run.now()?.record?.state === 'misconfigured', 'the program to exit');
  const args = readFileSync(join(run.state, 'args'), 'utf8');
  expect([args.includes('program-of-'), args.includes('very-secret')]).toEqual([true, false]);
});
