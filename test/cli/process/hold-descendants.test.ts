// @slow
// `doozer lock` and `elect` with programs whose descendants outlive them.

import { once } from 'node:events';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { readProcess, signalIfAlive } from '../../../src/agent/supervisor/processes.ts';
import type { Client } from '../../../src/client/connect/index.ts';
import { isRunning } from '../../agent/supervisor/runs.ts';
import { canHideProc, startWithoutProc } from '../../agent/supervisor/without-proc.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, type FakeServer, serve } from '../../client/fake-server.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { untilGuarded } from '../guard.ts';
import { startProgram } from '../program.ts';

let server: FakeServer;
let client: Client;
beforeEach(async () => {
  server = await serve(new FakeCluster());
  client = await connected({ addresses: [server.address] });
});

const loop = 'echo "pid $$"; while :; do sleep 0.05; done 2>/dev/null';
const stubborn = `trap 'echo TERM' TERM; ${loop}`;
/**
 * A script that starts three descendants: one in the program's process group, one in another
 * session with an empty environment, and an orphan in another session.
 */
const family = 'sh -c "$0" & env -i setsid sh -c "$0" & (setsid sh -c "$0" &); wait';

const systems = [
  { name: 'with /proc', launch: startProgram, isAvailable: process.platform === 'linux' },
  { name: 'without /proc', launch: startWithoutProc, isAvailable: canHideProc },
];

for (const { isAvailable, launch, name } of systems) {
  async function start(options: readonly string[], script: string, each: string, count: number) {
    const env = { DOOZER_URI: `doozer:?ca=${server.address}` };
    const started = launch(['doozer', ...options, 'a', '--', 'sh', '-c', script, each], { env });
    const pids = () =>
      [...started.said.output.matchAll(/pid (\d+)\n/g)].map(([, id]) => Number(id));
    await until(() => pids().length === count, 'the descendants');
    const processes = pids().flatMap((pid) => readProcess(pid) ?? []);
    onTestFinished(() => {
      for (const one of processes) signalIfAlive(one, 'SIGKILL');
    });
    const terms = () => started.said.output.match(/TERM/g)?.length ?? 0;
    return { ...started, pids: pids(), terms };
  }

  describe.runIf(isAvailable)(name, () => {
    it.each([
      ['lock', '/lock/a'],
      ['elect', '/election/a'],
    ])('%s releases after SIGTERM only when the last descendant has exited', async (verb, path) => {
      const options = [verb, '-length', '60s'];
      const { child, exit, pids, said, terms } = await start(options, family, stubborn, 3);
      child.kill('SIGTERM');
      await until(() => terms() === 3, 'SIGTERM in every descendant');
      for (const pid of pids) {
        expect(await client.stat(path)).not.toBeNull();
        process.kill(pid, 'SIGKILL');
        await until(() => !isRunning(pid), 'its exit');
      }
      expect((await exit).code).toBe(143);
      expect([await client.stat(path), terms(), said.errors]).toEqual([null, 3, '']);
    });

    it('signals the program of a nested lock only through the inner doozer', async () => {
      // This stand-in for the inner doozer forwards nothing. Its second child is an ordinary descendant.
      const inner = `DOOZER_HOLD_ID="$DOOZER_HOLD_ID doozer-hold-inner" setsid sh -c 'trap "echo TERM nested" TERM; ${loop}'`;
      const script = `trap : TERM; ${inner} & setsid sh -c "$0" & while :; do wait; sleep 0.05; done 2>/dev/null`;
      await withEnoughTime(1000, async (ms) => {
        const options = ['lock', '-length', '60s', '-grace', `${ms}ms`];
        const { child, pids, said } = await start(options, script, stubborn, 2);
        child.kill('SIGTERM');
        await once(child, 'close');
        expect.soft(pids.filter(isRunning)).toEqual([]);
        expect(said.output.match(/TERM.*/g)).toEqual(['TERM']);
      });
    });

    it('kills the program and its descendants after --grace', async () => {
      const script = `trap '' TERM; ${family}`;
      const { child, pids, said } = await start(['lock', '-grace', '100ms'], script, loop, 3);
      const next = client.lock('/lock/a').then(() => pids.filter(isRunning));
      child.kill('SIGTERM');
      expect(await once(child, 'close')).toEqual([137, null]);
      expect(await next).toEqual([]);
      expect(said.errors).toContain('is still in use after --grace 100 ms');
    });

    it('exits after a lost lock only when all descendants are gone', async () => {
      const { child, pids } = await start(['lock'], family, stubborn, 3);
      const exited = once(child, 'exit');
      for await (const { path } of client.walk('/lock/a/*')) await client.delete(path);
      expect(await exited).toEqual([123, null]);
      expect(pids.filter(isRunning)).toEqual([]);
    });

    it.each([
      ['SIGTERM', '50s', `trap 'echo TERM; exit' TERM; ${loop}`, 3],
      ['SIGKILL', '100ms', `trap '' TERM; ${loop}`, 0],
    ])('sends %s to all descendants after kill -9 of doozer', async (_name, grace, each, count) => {
      const options = ['lock', '-length', '60s', '-grace', grace];
      const { child, pids, terms } = await start(options, family, each, 3);
      await untilGuarded(child.pid);
      child.kill('SIGKILL');
      await until(() => !pids.some(isRunning), 'the exit of all descendants');
      await until(() => terms() === count, 'their output');
    });
  });
}
