import { spawnSync } from 'node:child_process';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { GrpcClient } from '../../server/api/etcd/support.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

export const nodes = new TestNodes();
const clients = [];

export async function stopAll() {
  for (const client of clients.splice(0)) client.close();
  await nodes.end();
}

export const lacks = (program: string) => spawnSync(program, ['version']).status !== 0;

export function grpc(daemon, tls?) {
  clients.push(new GrpcClient(daemon.etcdAddress, tls));
  return clients.at(-1);
}

export async function start(name: string, flags: Record<string, string> = {}, env = {}) {
  const [clientPort, peerPort] = await freePorts(2);
  const all = {
    name,
    'data-dir': nodes.data(name),
    'log-level': 'error',
    'listen-client-urls': `http://127.0.0.1:${clientPort}`,
    'listen-peer-urls': `http://127.0.0.1:${peerPort}`,
    ...flags,
  };
  const words = Object.entries(all).map(([flag, value]) => `--${flag}=${value}`);
  const terminal = new FakeTerminal('', env);
  let daemon = null;
  const status = await doozerd(['as-etcd', ...words], terminal, async (options, afterStart) => {
    daemon = await nodes.start(name, { ...options, wal: { valueCacheBytes: 10_000 } });
    await afterStart(daemon);
  });
  if (status !== 0)
    throw new Error(terminal.errors.replace(/^\{.*/gm, (line) => JSON.parse(line).msg));
  return daemon;
}

export async function startPair(
  scheme: string,
  flags = {},
  prepare = async (_cluster, _urls) => {},
) {
  const urls = (await freePorts(2)).map((port) => `${scheme}://127.0.0.1:${port}`).sort();
  const cluster = `a=${urls[0]},b=${urls[1]}`;
  await prepare(cluster, urls);
  const results = await Promise.allSettled(
    ['a', 'b'].map((name, i) =>
      start(name, { 'listen-peer-urls': urls[i], 'initial-cluster': cluster, ...flags }),
    ),
  );
  return results.map(({ reason, value }) => value ?? reason);
}

export const statusOf = (url: string, options = {}) =>
  new Promise((resolve) => {
    const get = url.startsWith('https') ? getSecure : getPlain;
    get(url, { agent: false, ...options }, (response) => resolve(response.resume().statusCode)).on(
      'error',
      () => resolve('failed'),
    );
  });
