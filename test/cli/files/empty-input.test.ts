// @slow
// Commands that read standard input, when it is empty or a terminal.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { type FakeServer, serve } from '../../client/fake-server.ts';
import { canRun } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { launcher } from '../program.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
  cluster.set('/port', '80');
  cluster.set('/other');
});

async function run(line: string, input = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: server.address });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

describe('doozer set with an empty body', () => {
  it.each(['/port', '/new'])('rejects a future revision for %s', async (path) => {
    const { errors, ...result } = await run(`set ${path} 3`);
    expect(result).toEqual({ status: 2, output: '' });
    expect(errors).toContain(`doozer put ${path} 3`);
    expect(cluster.revision).toBe(2);
  });

  it.each(['/port 2', '/port -1', '/new -1', '/other -1'])('rejects "set %s"', async (words) => {
    const { errors, ...result } = await run(`set ${words}`);
    expect(result).toEqual({ status: 2, output: '' });
    expect(errors).toContain('add --allow-empty');
    expect(cluster.revision).toBe(2);
  });

  it.each(['set /port 1', 'set /new 0', 'add /new', 'set /ctl/cal/1 -1'])(
    'accepts "%s"',
    async (line) => {
      expect(await run(line)).toEqual({ status: 0, output: '3\n', errors: '' });
    },
  );

  it('reports an outdated revision as a mismatch', async () => {
    cluster.set('/port', '81');
    expect(await run('set /port 2')).toMatchObject({
      status: 1,
      errors: expect.stringMatching(/doozer put \/port 2;.*REV_MISMATCH/),
    });
  });
});

it('accepts a future revision with a body', async () => {
  expect(await run('set /port 8080', '81')).toEqual({ status: 0, output: '3\n', errors: '' });
});

it('fails when "backup put" receives no files', async () => {
  expect(await run('backup put')).toMatchObject({
    status: 2,
    errors: expect.stringContaining('lists no files'),
  });
});

// The `script` of util-linux provides the terminal.
it.runIf(canRun('script', '-qec', 'true', '/dev/null'))(
  'prints a prompt when it reads from a terminal',
  async () => {
    const line = `"${process.execPath}" "${launcher}" doozer -a ${server.address} set /port -1`;
    const child = spawn('script', ['-qec', line, '/dev/null']);
    onTestFinished(() => void child.kill('SIGKILL'));
    let screen = '';
    child.stdout.on('data', (chunk) => {
      screen += chunk;
    });
    await until(() => screen.includes('reading standard input; end it with Ctrl-D'), 'the prompt');
    child.stdin.write('8080\n\x04');
    expect(await once(child, 'close')).toEqual([0, null]);
    expect(cluster.textAt('/port')).toBe('8080\n');
  },
);
