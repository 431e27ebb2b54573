// `doozer run -local` with real processes.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { sendOrder } from '../../../src/agent/supervisor/index.ts';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { pickShare } from '../../support/scale.ts';
import { createTestRun, isRunning, kill, until } from './runs.ts';

const sleeper = ['sleep', '1000'];

/** Stops them all first, because a survivor would replace the others. */
function killAtOnce(pids) {
  for (const signal of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of pids) kill(pid, signal);
}

describe('a supervised program', () => {
  it('is restarted when it dies, and survives the death of its supervisor or watchdog', async () => {
    const run = createTestRun();
    const { exit, said } = run.start(['sh', '-c', 'echo here I am; exec sleep 1000']);
    // Before the program prints and just after it dies, the pid may be that of its wrapper shell.
    const starts = () => said.output.match(/here I am/g)?.length;
    await until(() => starts() === 1 && run.now()?.keepers.length === 2, 'the program');
    const first = run.pid();
    kill(first, 'SIGKILL');
    await until(() => starts() === 2 && ![0, first].includes(run.pid()), 'a restart');
    expect(run.now()?.record).toMatchObject({
      deaths: 1,
      lastDeath: { lines: ['here I am'], why: expect.stringContaining('SIGKILL') },
    });
    const second = run.pid();
    for (const which of [0, 1, 0]) {
      const killed = run.now()?.keepers[which] ?? 0;
      kill(killed, 'SIGKILL');
      const isReplaced = () => {
        const keepers = run.now()?.keepers ?? [];
        return keepers.length === 2 && !keepers.includes(killed);
      };
      await until(isReplaced, 'the killed process to be replaced');
    }
    expect(run.pid()).toBe(second);
    const again = run.doozer('-restart', 'web');
    expect((await again.exit).code).toBe(0);
    expect([isRunning(second), run.now()?.record?.deaths]).toEqual([false, 1]);
    const third = run.pid();
    const stopping = run.doozer('-stop', 'web');
    expect(await stopping.exit).toEqual({ code: 0, signal: null });
    expect(stopping.said.output).toBe('web is stopped\n');
    expect([run.pid(), isRunning(third)]).toEqual([0, false]);
    await exit;
    expect(said.output.match(/here I am/g)).toHaveLength(3);
  });

  it('survives the loss of both supervisor and watchdog, and is adopted by the same command @slow', async () => {
    const run = createTestRun();
    run.start(sleeper);
    await until(() => run.now()?.keepers.length === 2 && run.pid() > 0, 'the program');
    const pid = run.pid();
    killAtOnce(run.now()?.keepers ?? []);
    await until(() => run.now()?.keepers.length === 0, 'the supervisor and watchdog to exit');
    expect(run.pid()).toBe(pid);
    const { said } = run.start(sleeper);
    await until(() => run.now()?.keepers.length === 2, 'a new supervisor and watchdog');
    expect(run.pid()).toBe(pid);
    const other = run.start(sleeper);
    expect((await other.exit).code).toBe(2);
    expect(other.said.errors).toContain('web is already running on this machine');
    await until(() => said.output.includes('now supervises web'), 'the takeover message');
  });

  it('never runs twice, even with a cleared environment and all its supervisors killed @slow', async () => {
    const run = createTestRun();
    const hidden = ['env', '-i', ...sleeper];
    run.start(hidden);
    await until(() => run.now()?.keepers.length === 2 && run.pid() > 0, 'the program');
    const first = run.pid();
    const shell = readProcess(first)?.parent ?? 0;
    killAtOnce([...(run.now()?.keepers ?? []), shell]);
    await until(() => run.now()?.keepers.length === 0, 'the supervisor and watchdog to exit');
    expect([isRunning(first), run.pid()]).toEqual([true, first]);
    run.start(hidden);
    await until(() => ![0, first].includes(run.pid()), 'a new program');
    expect(isRunning(first)).toBe(false);
    killAtOnce(run.now()?.keepers ?? []);
    await until(() => run.now()?.keepers.length === 0, 'the supervisor and watchdog to exit');
    expect(await sendOrder(run.folder, 'stop', { graceMs: 0, stopMs: 90_000 })).toBe(null);
    expect(run.now()).toMatchObject({ program: null, record: { state: 'ended' } });
  });

  it('is stopped with all its descendants, including detached ones that ignore SIGTERM', async () => {
    const run = createTestRun();
    const file = join(run.state, 'pids');
    const stubborn = `trap '' TERM; echo $$ >>${file}; while :; do sleep 0.05; done`;
    const script = `sh -c "$1" & env -i setsid sh -c "$1" 3>&- & wait`;
    const { child, exit } = run.start(['sh', '-c', script, 'sh', stubborn], '-grace', '100ms');
    const pids = () =>
      existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : [];
    await until(() => pids().length === 2, 'both processes');
    const all = [...pids().map(Number), run.pid()];
    expect(all.map(isRunning)).toEqual([true, true, true]);
    child.kill('SIGTERM');
    expect(await exit).toEqual({ code: 0, signal: null });
    expect(all.map(isRunning)).toEqual([false, false, false]);
  });

  it('is restarted with backoff, and not at all after a configuration error @slow', async () => {
    const run = createTestRun();
    const script = 'echo start >>"$0"; [ $(wc -l <"$0") = 3 ] && exit 78; exit 3';
    const { exit, said } = run.start(['sh', '-c', script, join(run.state, 'starts')]);
    expect((await exit).code).toBe(78);
    expect(said.output.match(/restarting in 0/g)).toHaveLength(1);
    expect(said.output).toContain('its configuration is invalid');
    expect(run.now()).toMatchObject({ keepers: [], record: { deaths: 3, state: 'misconfigured' } });
  });

  it.each(
    pickShare(
      [
        ['exit 3', 'it exited with status 3'],
        ['exit 78', 'its configuration is invalid'],
        ['exit 0', 'must stay in the foreground'],
        ['sleep 0.3; exit 4', 'it exited with status 4'],
      ],
      2,
    ),
  )('fails -restart immediately if it dies again: %s @slow', async (end, reason) => {
    const run = createTestRun();
    const script = '[ -e "$0" ] || exec sleep 1000; eval "$1"';
    const file = join(run.state, 'new version');
    run.start(['sh', '-c', script, file, end]);
    await until(() => run.pid() > 0 && run.now()?.record?.state === 'running', 'the program');
    writeFileSync(file, '');
    const restart = run.doozer('-restart', '-stop-time', '1h', 'web');
    expect((await restart.exit).code).toBe(2);
    expect(restart.said.errors).toContain('web is unhealthy after its restart: ');
    expect(restart.said.errors).toContain(reason);
  });
});
