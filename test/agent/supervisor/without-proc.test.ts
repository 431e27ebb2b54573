// @slow
// `doozer run` end to end on a system without /proc.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lockByFile } from '../../../src/agent/supervisor/machine-lock.ts';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { createTestRun, isRunning, until } from './runs.ts';
import { canHideProc, startWithoutProc } from './without-proc.ts';

it.runIf(canHideProc)(
  'without /proc, a program is started only once, and can be found, adopted by a new supervisor, restarted and stopped',
  async () => {
    const run = createTestRun();
    const file = join(run.state, 'pids');
    let zone = 0;
    const doozer = (...words: string[]) =>
      startWithoutProc(['doozer', 'run', '-state', run.state, ...words], {
        env: { TZ: `ABC${zone++}` },
      });
    // The orphan has its own session, so only its environment identifies it.
    const script =
      'echo $(setsid sleep 1000 >/dev/null & echo $!) $$ >>"$0"; echo up; exec sleep 1000';
    const start = () => doozer('-local', 'web', '--', 'sh', '-c', script, file);
    const pids = () => readFileSync(file, 'utf8').trim().split(/\s+/).map(Number);

    const both = [start(), start()];
    const refused = await Promise.race(both.map((one) => one.exit.then(() => one)));
    expect(refused.said.errors).toContain('web is already running on this machine');
    const winner = both.find((one) => one !== refused);
    await until(() => winner?.said.output.includes('up\n') === true, 'the program');

    winner?.child.kill('SIGKILL');
    await winner?.exit;
    const { child, exit, said } = start();
    await until(() => `${said.output}${said.errors}`.includes('now supervises web'), 'a takeover');
    const status = doozer('-json', 'web');
    expect((await status.exit).code).toBe(0);
    expect(JSON.parse(status.said.output)).toMatchObject({
      program: { pid: pids()[1] },
      keepers: [child.pid],
    });

    expect((await doozer('-restart', 'web').exit).code).toBe(0);
    expect(pids().map(isRunning)).toEqual([false, false, true, true]);
    expect([(await doozer('-stop', 'web').exit).code, (await exit).code]).toEqual([0, 0]);
    expect(pids().filter(isRunning)).toEqual([]);
  },
);

it('the file-based lock is denied only while the process that holds it is running', () => {
  const { folder } = createTestRun();
  const claims = () => readdirSync(folder.path).filter((name) => name.startsWith('claim.'));
  const stale = `claim.${process.ppid}.0`;
  folder.writeFirstLine(stale, '');
  const claim = lockByFile(folder.path);
  expect(claim).not.toBeNull();
  claim?.release();
  expect(claims()).toEqual([]);
  const live = `claim.${process.ppid}.${readProcess(process.ppid)?.start}`;
  folder.writeFirstLine(live, '');
  expect([lockByFile(folder.path), claims()]).toEqual([null, [live]]);
});
