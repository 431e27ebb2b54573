// `doozer lock` on a real pseudo-terminal, which util-linux's `script` provides.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { readProcess, signalIfAlive } from '../../../src/agent/supervisor/processes.ts';
import { toShellLine } from '../../../src/agent/supervisor/watchdog.ts';
import { isRunning } from '../../agent/supervisor/runs.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, serve } from '../../client/fake-server.ts';
import { canRun } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { untilGuarded } from '../guard.ts';
import { launcher } from '../program.ts';

let address;
let client;
beforeEach(async () => {
  ({ address } = await serve(new FakeCluster()));
  client = await connected({ addresses: [address] });
});

/** Runs the program from a script that outlives doozer, so that the terminal does not hang up. */
async function startOnTerminal(program, grace = '50s') {
  const options = ['--address', address, '--length', '60s', '--grace', grace];
  const wrapped = ['sh', '-c', 'echo "doozer $PPID"; exec "$@"', 'sh', ...program];
  const line = [process.execPath, launcher, 'doozer', 'lock', ...options, 'a', '--', ...wrapped];
  const script = `trap : INT; ${toShellLine(line)}; echo "status $?"; read -r end`;
  const env = { ...process.env, SHELL: '/bin/sh' };
  const terminal = spawn('script', ['-qec', script, '/dev/null'], { env });
  let screen = '';
  terminal.stdout.on('data', (chunk) => {
    screen += chunk;
  });
  const numbers = (label) =>
    [...screen.matchAll(new RegExp(`${label} (\\d+)\r\n`, 'g'))].map(([, n]) => Number(n));
  const processes = [];
  const untilPids = async (label, count) => {
    await until(() => numbers(label).length === count, label);
    processes.push(...numbers(label).flatMap((pid) => readProcess(pid) ?? []));
    return numbers(label);
  };
  onTestFinished(async () => {
    for (const one of processes) signalIfAlive(one, 'SIGKILL');
    terminal.kill('SIGKILL');
    await once(terminal, 'exit');
  });
  const [doozer] = await untilPids('doozer', 1);
  await untilGuarded(doozer);
  return {
    doozer,
    untilPids,
    screen: () => screen,
    type: (keys) => terminal.stdin.write(keys),
    see: (text) => until(() => screen.includes(text), text),
    status: async () => {
      await until(() => numbers('status').length > 0, 'the exit of doozer');
      return numbers('status')[0];
    },
  };
}

const stubborn = `trap '' INT TERM; echo "pid $$"; exec sleep 1000`;
/** A child, an orphan in another session, and an orphan that has also cleared its environment. */
const family = ['sh', '-c', 'sh -c "$0" & (setsid sh -c "$0" &); (env -i sh -c "$0" &); wait'];

describe.runIf(canRun('script', '-qec', 'true', '/dev/null'))('doozer lock on a terminal', () => {
  it('lets the program prompt on /dev/tty without echo', async () => {
    const prompt = `exec </dev/tty; stty -echo; printf 'password: ' >/dev/tty; read -r word; echo "length \${#word}"; exit 7`;
    const { screen, see, status, type } = await startOnTerminal(['sh', '-c', prompt]);
    await see('password: ');
    type('hunter2\n');
    expect(await status()).toBe(7);
    expect(screen()).toContain('password: length 7');
    expect(await client.stat('/lock/a')).toBeNull();
  });

  it('delivers Ctrl-C once, and still forwards a SIGINT that only doozer gets', async () => {
    const counter = `let n = 0;
      process.on('SIGINT', () => console.log('interrupt ' + ++n));
      process.on('SIGTERM', () => process.exit(n));
      setInterval(() => {}, 1000);
      console.log('pid ' + process.pid);`;
    // The second process shows when doozer has forwarded the first signal.
    const outside = `trap 'echo forwarded; exit' INT; echo "pid $$"; while :; do sleep 0.05; done`;
    const spawner = `require('child_process').spawn('sh', ['-c', ${JSON.stringify(outside)}], { detached: true, stdio: 'inherit' });`;
    const run = await startOnTerminal([process.execPath, '-e', spawner + counter]);
    await run.untilPids('pid', 2);
    run.type('\x03');
    await run.see('forwarded');
    await run.see('interrupt 1');
    process.kill(run.doozer, 'SIGINT');
    await run.see('interrupt 2');
    process.kill(run.doozer, 'SIGTERM');
    expect(await run.status()).toBe(2);
  });

  it('releases after Ctrl-C only when the last descendant has exited', async () => {
    const { status, type, untilPids } = await startOnTerminal([...family, stubborn], '200ms');
    const pids = await untilPids('pid', 3);
    const next = client.lock('/lock/a').then(() => pids.filter(isRunning));
    type('\x03');
    expect([await status(), await next]).toEqual([130, []]);
  });

  it('ends all descendants, but not the calling script, after kill -9 of doozer', async () => {
    const { doozer, status, untilPids } = await startOnTerminal([...family, stubborn], '200ms');
    const pids = await untilPids('pid', 3);
    const caller = readProcess(doozer).parent;
    process.kill(doozer, 'SIGKILL');
    await until(() => !pids.some(isRunning), 'the exit of all descendants');
    expect([await status(), readProcess(caller)?.isStopped]).toEqual([137, false]);
  });

  it('resumes a program that the terminal has suspended', async () => {
    // The kernel discards Ctrl-Z without a job-control shell, so the program suspends itself.
    const suspend = `read -r line; (until grep -q stopped /proc/$$/status; do sleep 0.02; done; kill -TSTP $PPID) & kill -STOP $$; exit 4`;
    const { status, type } = await startOnTerminal(['sh', '-c', suspend]);
    type('\n');
    expect(await status()).toBe(4);
  });
});
