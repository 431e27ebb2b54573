// @slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { grpc, nodes, start, startPair, stopAll } from './support.ts';

afterEach(stopAll);

const parseLines = (log: string) =>
  log
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

test.runIf(process.platform === 'linux')(
  'has the command line, the log and the fixtures of etcd',
  async () => {
    const words = [
      '--auto-tls',
      '--max-wals=1',
      `--data-dir=${nodes.data('a')}`,
      '--listen-client-urls=https://127.0.0.1:0',
      '--listen-peer-urls=http://127.0.0.1:0',
    ];
    const child = spawn(process.execPath, ['bin/doozer-etcd.js', ...words]);
    onTestFinished(() => void child.kill('SIGKILL'));
    let log = '';
    child.stderr.on('data', (chunk) => {
      log += chunk;
    });
    await until(() => log.includes('ready to serve client requests"}\n'));
    expect(readFileSync(`/proc/${child.pid}/cmdline`, 'utf8')).toMatch(
      /^etcd .*doozer-etcd.js --auto-tls /,
    );
    const [certFile, keyFile] = ['cert', 'key'].map((name) =>
      nodes.data(`a/fixtures/client/${name}.pem`),
    );
    const etcdAddress = /"urls":\["https:..([^"]+)/.exec(log)[1];
    const client = grpc({ etcdAddress }, { caFile: certFile, certFile, keyFile });
    await client.put('k', 'v');
    client.close();
    child.kill();
    await once(child, 'close');
    const lines = parseLines(log);
    expect(lines[0]).toMatchObject({ level: 'warn', msg: expect.stringContaining('--max-wals') });
    expect(lines.filter(({ time, ts }) => !Date.parse(ts) || ts !== time)).toEqual([]);
  },
);

test.each([
  ['--max-wals=1', /^\{"level":"warn".*\n\{"level":"fatal","ts":".*"msg":"doozer-etcd: failed"\}$/],
  ['--log-format=console', /^doozer-etcd: failed$/],
  ['--wal-dir=package.json', /\ndoozer-etcd: cannot use "package.json" for --wal-dir/],
  ['--backup=b', /^doozer-etcd: .* set DOOZERD_BACKUP instead/],
])('reports a failed start with %s', async (flag, expected) => {
  const terminal = new FakeTerminal('', {});
  await doozerd(['as-etcd', flag], terminal, () => Promise.reject('failed'));
  expect(terminal.errors.trim()).toMatch(expected);
});

test('creates member/wal whenever it is missing', async () => {
  const wal = nodes.data('a/member/wal');
  const hasWalAfterRun = async () => {
    await (await start('a')).stop();
    return existsSync(wal);
  };
  expect(await hasWalAfterRun()).toBe(true);
  for (const name of ['doozer', 'snap'])
    rmSync(nodes.data(`a/member/${name}`), { recursive: true });
  expect(await hasWalAfterRun()).toBe(true);
  rmdirSync(wal);
  expect(await hasWalAfterRun()).toBe(true);
});

test('each member logs a connected peer, and reports its program', async () => {
  const log = nodes.data('log');
  const [node] = await startPair('http', { 'log-level': 'info', 'log-outputs': log });
  expect(
    readFileSync(log, 'utf8').match(/established TCP streaming connection with remote peer/g),
  ).toHaveLength(2);
  const client = await connect({ addresses: [node.address] });
  expect((await client.admin.health().finally(() => client.close())).program).toBe('doozer-etcd');
});
