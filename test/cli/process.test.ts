import { execFile } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { until } from '../support/until.ts';
import { launcher, startProgram } from './program.ts';

let cluster: FakeCluster;
let server: FakeServer;

beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

const start = (...words: string[]) => startWith('pipe', words);
/** Like `start`, but with redirected input or output. */
const startWith = (
  stdout: 'pipe' | number,
  words: readonly string[],
  stdin: 'pipe' | 'ignore' | number = 'pipe',
) =>
  startProgram(words, {
    env: { DOOZER_URI: `doozer:?ca=${server.address}` },
    stdio: [stdin, stdout, 'pipe'],
  });

describe('the doozer process', () => {
  it('reads a body of the maximum size from standard input @slow', async () => {
    const { exit, input, said } = start('doozer', 'add', '/a');
    input.write('one ');
    await until(() => server.node.hellos === 1, 'the connection');
    input.end(new Uint8Array(limits.valueBytesMax - 4).fill(255));
    expect(await exit).toEqual({ code: 0, signal: null });
    expect(said).toEqual({ output: '1\n', errors: '' });
    const { body = new Uint8Array() } = cluster.events[0] ?? {};
    expect(body.length).toBe(limits.valueBytesMax);
    expect([...body.slice(0, 5)]).toEqual([...Buffer.from('one '), 255]);
  });

  it('treats closed input as an empty body @slow', async () => {
    const { exit } = startWith('pipe', ['doozer', 'add', '/empty'], 'ignore');
    expect(await exit).toEqual({ code: 0, signal: null });
    expect(cluster.events.map(({ body }) => body.length)).toEqual([0]);
  });

  it('prints a large body completely @slow', async () => {
    cluster.set('/a', new Uint8Array(1_000_000).fill(97));
    const { exit, said } = start('doozer', 'get', '/a');
    expect(await exit).toEqual({ code: 0, signal: null });
    expect(said.output.length).toBe(1_000_000);
  });

  it('rejects an oversized body without waiting for its end or sending it @slow', async () => {
    const { exit, input, said } = start('doozer', 'add', '/a');
    input.on('error', () => {});
    input.write(new Uint8Array(limits.valueBytesMax + 1));
    expect(await exit).toEqual({ code: 2, signal: null });
    expect(said.errors).toBe(
      'Error: OTHER: Cannot read the input: it has more than 1048576 bytes\n',
    );
    expect(cluster.events).toEqual([]);
  });

  it('reports unreadable input in one line', async () => {
    const directory = openSync('/', 'r');
    const { exit, said } = startWith('pipe', ['doozer', 'add', '/a'], directory);
    expect(await exit).toEqual({ code: 2, signal: null });
    expect(said.errors).toBe('Error: Cannot read standard input: it is a directory\n');
    closeSync(directory);
  });

  it('sets its process name, keeps its arguments visible, and exits silently on SIGTERM', async () => {
    const { child, exit, said } = start('doozer', 'watch', '/some/**');
    await until(() => server.node.sessions.size === 1, 'the connection');
    if (process.platform === 'linux') {
      expect(readFileSync(`/proc/${child.pid}/comm`, 'utf8')).toBe('doozer\n');
      expect(readFileSync(`/proc/${child.pid}/cmdline`, 'utf8')).toContain('watch\0/some/**');
    }
    child.kill('SIGTERM');
    expect(await exit).toEqual({ code: null, signal: 'SIGTERM' });
    expect(said).toEqual({ output: '', errors: '' });
  });

  it.runIf(process.platform === 'linux')(
    'reports a failure to write its output @slow',
    async () => {
      cluster.set('/a', 'x');
      const full = openSync('/dev/full', 'w');
      const { exit, said } = startWith(full, ['doozer', 'get', '/a']);
      expect(await exit).toEqual({ code: 2, signal: null });
      expect(said.errors).toMatch(/^Error: Cannot write to standard output: ENOSPC.*\n$/);
      closeSync(full);
    },
  );

  it('reports an output file that accepts only a part of the last write @slow', async () => {
    cluster.set('/a', 'x'.repeat(5000));
    const directory = mkdtempSync(join(tmpdir(), 'doozer-output-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    // A limit on the file size shortens a write as a nearly full disk does.
    const shell = ['-c', 'ulimit -f 1 && exec "$@" >"$0"', join(directory, 'a')];
    const doozer = [process.execPath, launcher, 'doozer', 'get', '/a'];
    const env = { ...process.env, DOOZER_URI: `doozer:?ca=${server.address}` };
    await expect(promisify(execFile)('sh', [...shell, ...doozer], { env })).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/^Error: Cannot write to standard output: EFBIG.*\n$/),
    });
  });

  it('exits with 130 on Ctrl-C, even while its input is open', async () => {
    const watch = start('doozer', 'watch', '/**');
    const add = start('doozer', 'add', '/a');
    await until(() => server.node.sessions.size === 2, 'both connections');
    watch.child.kill('SIGINT');
    add.child.kill('SIGINT');
    expect(await watch.exit).toEqual({ code: 130, signal: null });
    expect(await add.exit).toEqual({ code: 130, signal: null });
    expect([watch.said.errors, add.said.errors]).toEqual(['', '']);
  });

  it('exits quietly when its output is closed @slow', async () => {
    cluster.set('/a', 'x');
    const { child, exit, said } = start('doozer', 'watch', '/**');
    await until(() => said.output !== '', 'the first record');
    child.stdout?.destroy();
    const more = setInterval(() => cluster.set('/a', 'more'), 20);
    expect(await exit).toEqual({ code: 0, signal: null });
    clearInterval(more);
    expect(said.errors).toBe('');
  });
});

describe('the doozerd process', () => {
  // SIGTERM is covered by secrets-process.test.ts.
  it('ignores SIGHUP, and exits with 0 on SIGINT @slow', async () => {
    const words = ['--listen', '127.0.0.1:0', '--web', 'false', '--data-dir', 'none'];
    const { child, exit, said } = start('doozerd', ...words);
    await until(() => said.errors.includes('listening'), 'the node');
    // The process has no terminal, so SIGHUP does not stop it.
    child.kill('SIGHUP');
    child.kill('SIGINT');
    expect(await exit).toEqual({ code: 0, signal: null });
    const last = said.errors.trim().split('\n').at(-1) ?? '';
    expect(JSON.parse(last)).toMatchObject({ level: 'info', msg: 'stopped' });
  });

  it('reports an invalid option in one line and exits with 1 @slow', async () => {
    const { exit, said } = start('doozerd', '--member-timeout', '0.1');
    expect(await exit).toEqual({ code: 1, signal: null });
    const line = 'doozerd: --member-timeout 0.1: must be 0 (never) or from 1s to 365d\n';
    expect(said).toEqual({ output: '', errors: line });
  });
});
