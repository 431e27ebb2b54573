// Runs the forms of `doozer etcd import` in this process, between a source and a real node.
import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { GrpcClient } from '../../server/api/etcd/support.ts';
import { startNode } from '../../server/api/etcd/users/support.ts';
import { startEtcd } from '../../support/etcd-process.ts';
import { hasPrograms } from '../../support/programs.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

export const needsEtcd = test.runIf(hasPrograms('etcd', 'etcdctl'));

/** Blocks this process, so that the command under test does nothing meanwhile. */
export const etcdctl = (address: string, line: string) =>
  execFileSync('etcdctl', ['--endpoints', address, ...line.split(' ')], { encoding: 'utf8' });

export const allKeys = { key: '\0', rangeEnd: '\0' };

export async function startRealEtcd(snapshot?: string) {
  const { address, stop } = await startEtcd(snapshot);
  const client = new GrpcClient(address);
  onTestFinished(() => {
    client.close();
    return stop();
  });
  return { address, client, stop };
}

/** A doozer node is a cheaper source, for tests that need no fence. */
export async function startSourceNode(options = {}, overrides = {}) {
  const node = await startNode(options, overrides);
  return { address: node.address, client: node.grpc(), node };
}

export async function startMirror(source: { address: string }, options = {}, overrides = {}) {
  const node = await startNode(options, overrides);
  const secret = options.secret === undefined ? '' : `&sk=${options.secret}`;
  const env = {
    DOOZER_URI: `doozer:?ca=${node.daemon.address}${secret}`,
    ETCDCTL_ENDPOINTS: source.address,
  };

  /** @param onLine  is called as each message is printed. */
  function start(line: string, onLine = (_line: string, _terminal: FakeTerminal): unknown => {}) {
    const terminal = new FakeTerminal('', env);
    const print = terminal.printError;
    terminal.printError = (message) => {
      print(message);
      onLine(message, terminal);
    };
    const words = line.startsWith('-') ? ['etcd', 'import', ...line.split(' ')] : line.split(' ');
    let hasEnded = false;
    const ended = doozer(words, terminal).then((status) => {
      hasEnded = true;
      return { status, output: terminal.output, errors: terminal.errors };
    });
    const stop = () => {
      terminal.receive('SIGTERM');
      return ended;
    };
    onTestFinished(async () => void (await stop()));
    const says = async (text: string) => {
      await until(() => hasEnded || terminal.errors.includes(text), text);
      expect(terminal.errors).toContain(text);
    };
    return { terminal, ended, stop, says };
  }

  async function follow(flags = '') {
    const follower = start(`--follow ${flags}`.trim());
    await follower.says('following ');
    return follower;
  }

  const run = (...args: Parameters<typeof start>) => start(...args).ended;
  return { node, client: node.grpc(), env, start, follow, run };
}

export async function expectSameKeys(source: GrpcClient, mirror: GrpcClient): Promise<void> {
  const { header, kvs } = await source.call('range', allKeys);
  const readRevision = () =>
    mirror.call('range', { key: 'a' }).then(
      (it) => it.header.revision,
      () => 0,
    );
  await until(async () => (await readRevision()) === header.revision);
  expect((await mirror.call('range', allKeys)).kvs).toEqual(kvs);
}

export const acceptsWrites = (client: GrpcClient): Promise<boolean> =>
  client.call('deleteRange', { key: 'missing' }).then(
    () => true,
    () => false,
  );
