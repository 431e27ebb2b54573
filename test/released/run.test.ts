import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/until.ts';
import { Sandbox } from './support.ts';

it('adopts a program that 0.2.0 started, and prints its output', async () => {
  const sandbox = new Sandbox();
  const doozer = (words) => sandbox.run('current', `doozer ${words} -state state web`);
  const status = async () => JSON.parse((await doozer('-json run')).out);
  onTestFinished(async () => {
    await doozer('run -stop');
    await sandbox.remove();
  });
  const script = 'echo before; until [ -e go ]; do sleep 0.05; done; echo after; exec sleep 1000';
  const line = [...'doozer run -local -state state web -- sh -c'.split(' '), script];
  const old = sandbox.start('0.2.0', line);
  await eventually(() => expect(old.output).toContain('before\n'));
  expect((await sandbox.run('current', line)).err).toContain('web is already running');
  const { keepers, lines, program } = await status();
  expect(lines).toContain('before');
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of keepers) process.kill(pid, signal);
  await old.exited;

  const current = sandbox.start('current', line);
  await eventually(() => expect(current.output).toContain('now supervises web'));
  writeFileSync(sandbox.path('go'), '');
  await eventually(() => expect(current.output).toMatch(/^doozer: .*\nafter\n$/));
  expect((await status()).program.pid).toBe(program.pid);
  process.kill(program.pid, 'SIGKILL');
  await eventually(() => expect(current.output).toContain('is started\nbefore\nafter\n'));
  expect((await status()).record.lastDeath).toMatchObject({
    why: 'exited with status 137, or was killed by SIGKILL',
    lines: ['before', 'after'],
  });
});
