// @slow
// SIGUSR1 neither opens Node's debugger nor ends one of our processes.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { serve } from '../../client/fake-server.ts';
import { hasPrograms } from '../../support/programs.ts';
import { eventually } from '../../support/until.ts';
import { startProgram } from '../program.ts';

// If a debugger opens by mistake, it listens on a free port instead of the default one.
const NODE_OPTIONS = '--debug-port=0';

test('doozerd ignores SIGUSR1', async () => {
  const { child, said } = startProgram(
    ['doozerd', '-l', '127.0.0.1:0', '-w', 'false', '--data-dir', 'none'],
    {
      env: { NODE_OPTIONS },
    },
  );
  await eventually(() => expect(said.errors).toContain('"role":"leader"'));
  child.kill('SIGUSR1');
  // Each round trip through the event loop gives the first signal time to act.
  for (const level of ['debug', 'info']) {
    child.kill('SIGUSR2');
    await eventually(() => expect(said.errors).toContain(`"now":"${level}"`));
  }
  expect(said.errors).not.toMatch(/debugger|inspector/i);
});

test.runIf(process.platform === 'linux' && hasPrograms('ps'))(
  'doozer lock and its guard ignore SIGUSR1',
  async () => {
    const { address } = await serve(new FakeCluster());
    const env = { NODE_OPTIONS, DOOZER_URI: `doozer:?ca=${address}` };
    const { child, said, input, exit } = startProgram(
      ['doozer', 'lock', 'a', '--', 'sh', '-c', 'read line'],
      { env },
    );
    const ignoresUsr1 = (pid: string) => {
      const [, mask = '0'] =
        /SigIgn:\s*(\w+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
      return (BigInt(`0x${mask}`) & (1n << 9n)) !== 0n;
    };
    await eventually(() => {
      const children = spawnSync('ps', ['-o', 'pid=', '--ppid', `${child.pid}`]).stdout.toString();
      // The guard shell ignores SIGUSR1, while the user's program keeps the default action.
      expect(children.trim().split(/\s+/).map(ignoresUsr1).sort()).toEqual([false, true]);
    });
    child.kill('SIGUSR1');
    input.end('\n');
    expect(await exit).toEqual({ code: 0, signal: null });
    expect(said.errors).not.toMatch(/debugger|inspector/i);
  },
);
