// `doozer lock` with real child processes. Where it matters, doozer itself also runs as a separate
// process.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { startChild } from '../../../src/cli/kit/process/child.ts';
import type { Client } from '../../../src/client/connect/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, type FakeServer, serve } from '../../client/fake-server.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { launcher, startProgram } from '../program.ts';

let server: FakeServer;
let client: Client;
let directory: string;
beforeEach(async () => {
  server = await serve(new FakeCluster());
  client = await connected({ addresses: [server.address] });
  directory = mkdtempSync(join(tmpdir(), 'doozer-hold-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Starts `doozer lock` as a separate process. */
const start = (...words: string[]) =>
  startProgram(['doozer', 'lock', ...words], {
    env: { DOOZER_URI: `doozer:?ca=${server.address}` },
  });

/** Runs `doozer lock` in this process, with a real child process. */
async function run(...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const started = {
    startProgram: (program: readonly string[]) => startChild(program, {}, 'ignore'),
  };
  const status = await doozer(['lock', ...words], Object.assign(terminal, started));
  return { status, errors: terminal.errors };
}

const isAlive = (pid: number): boolean => {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
};

const isFree = async (): Promise<boolean> => (await client.stat('/lock/a')) === null;

describe('doozer lock, as a process', () => {
  it('passes arguments, streams and environment to the program, and returns its exit status', async () => {
    const script = 'read line; echo "$line $1 $2 $DOOZER_LOCK_TOKEN"; echo said >&2; exit 7';
    const { exit, input, said } = start('a', '--', 'sh', '-c', script, 'sh', '--', '-t 1');
    input.end('heard\n');
    expect(await exit).toMatchObject({ code: 7 });
    expect(said.output).toMatch(/^heard -- -t 1 [0-9]+\n$/);
    expect(said.errors).toBe('said\n');
    expect(await isFree()).toBe(true);
  });

  it('forwards every terminating signal @slow', async () => {
    const traps = ['INT', 'TERM', 'HUP'].map((name) => `trap 'echo ${name}' ${name}`).join('; ');
    const script = `${traps}; trap 'exit 5' QUIT; echo ready; while :; do sleep 0.02; done`;
    const { child, exit, said } = start('a', '--', 'sh', '-c', script);
    await until(() => said.output.includes('ready'), 'the program');
    for (const name of ['INT', 'TERM', 'HUP'] as const) {
      child.kill(`SIG${name}`);
      await until(() => said.output.endsWith(`${name}\n`), name);
    }
    child.kill('SIGQUIT');
    expect(await exit).toMatchObject({ code: 5 });
    expect(await isFree()).toBe(true);
  });

  it('kills the program when doozer is killed, but leaves descendants after a normal exit @slow', async () => {
    const stubborn = 'trap "" TERM; echo $$; while :; do sleep 0.02; done';
    const killed = start('-grace', '1s', 'a', '--', 'sh', '-c', stubborn);
    await until(() => killed.said.output.endsWith('\n'), 'the program');
    const pid = Number(killed.said.output);
    // Descendants of a program that exits normally keep running.
    const leaves = start('b', '--', 'sh', '-c', 'sleep 60 >/dev/null 2>&1 & echo $!');
    expect(await leaves.exit).toMatchObject({ code: 0 });
    killed.child.kill('SIGKILL');
    await until(() => !isAlive(pid), 'its exit');
    const left = Number(leaves.said.output);
    expect(isAlive(left)).toBe(true);
    process.kill(left, 'SIGKILL');
  });

  it('the token blocks a late write after doozer was paused and lost the lock @slow', async () => {
    const txn = '"created $DOOZER_LOCK_PATH = $DOOZER_LOCK_TOKEN" then \'set /result "late"\'';
    const late = `printf '%s\\n' ${txn} | ${process.execPath} ${launcher} doozer txn`;
    const script = `echo in; read line; ${late}; echo "status $?"`;
    const { child, exit, input, said } = start('a', '--', 'sh', '-c', script);
    await until(() => said.output.includes('in'), 'the program');
    child.kill('SIGSTOP');
    for await (const { lease } of client.walk('/lock/a/*')) await client.revoke(lease);
    const next = await client.lock('/lock/a');
    input.end('go\n');
    await until(() => said.output.includes('status'), 'the late write');
    expect(said.output).toBe('in\nstatus 1\n');
    expect(await client.get('/result')).toBeNull();
    child.kill('SIGCONT');
    await exit;
    expect(next.isLost).toBe(false);
  });
});

describe('the program under a lock', () => {
  it('reports death by a signal in the exit status', async () => {
    expect(await run('a', '--', 'sh', '-c', 'kill -9 $$')).toEqual({ status: 137, errors: '' });
  });

  it.each([
    ['/nowhere/to/be/found', 127, 'no such program'],
    ['/etc/passwd', 126, 'EACCES'],
  ])('exits with the status that a shell uses for %s', async (program, status, reason) => {
    const errors = `doozer: cannot start "${program}": ${reason}\n`;
    expect(await run('a', '--', program)).toEqual({ status, errors });
    expect(await isFree()).toBe(true);
  });

  it('is terminated with all its descendants when the lock is lost', async () => {
    const file = join(directory, 'pids');
    const stubborn = 'sh -c "trap \'\' TERM; while :; do sleep 0.02; done"';
    const script = `${stubborn} & echo $! $$ > ${file}.new; mv ${file}.new ${file}; wait; sleep 60`;
    const ended = run('-grace', '100ms', 'a', '--', 'sh', '-c', script);
    const pids = (): number[] => {
      try {
        return readFileSync(file, 'utf8').trim().split(' ').map(Number);
      } catch {
        return [];
      }
    };
    await until(() => pids().length === 2, 'the program');
    const both = pids();
    expect(both.map(isAlive)).toEqual([true, true]);
    for await (const { path } of client.walk('/lock/a/*')) await client.delete(path);
    const { errors, status } = await ended;
    expect(status).toBe(123);
    expect(errors).toMatch(/^doozer: lock "\/lock\/a" was lost: .*; terminating "sh"\n$/);
    await until(() => !both.some(isAlive), 'the exit of both processes');
  });
});
