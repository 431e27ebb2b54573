// @slow
// `doozer clients` against two real nodes.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { runOnAllNodes } from '../../../src/cli/doozer/clients/connections.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import type { CommandContext } from '../../../src/cli/doozer/subcommand.ts';
import { type ClientConnection, groupConnections } from '../../../src/operations/clients.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const secrets = { rw: 'w', ro: 'r' };
const testNodes = new TestNodes();
let nodes: Daemon[];

beforeAll(async () => {
  const first = await testNodes.start('0', { secrets });
  nodes = [first, await testNodes.start('1', { secrets, attach: [first.address] })];
});
afterAll(() => testNodes.end());

async function run(words: string[], secret = 'w') {
  const uri = `doozer:?ca=${nodes[0]?.address}&sk=${secret}`;
  const terminal = new FakeTerminal('', { DOOZER_URI: uri });
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

const lines = ({ output }: { readonly output: string }) =>
  output
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as ClientConnection & { connections: number; nodes: string[] });

/** Opens `counts[i]` connections to node `i`. */
async function connectAs(client: string, ...counts: number[]) {
  const addresses = counts.flatMap((count, i) =>
    Array<string>(count).fill(nodes[i]?.address ?? ''),
  );
  const all = await Promise.all(
    addresses.map((address) =>
      testNodes.clientWith({ addresses: [address], onlyThese: true, secret: 'w', client }),
    ),
  );
  onTestFinished(async () => void (await Promise.all(all.map((one) => one.close()))));
  return all;
}

test('lists the program with the most connections across nodes first, and sanitises its name', async () => {
  const [first] = await connectAs('leaky\u001b[2J', 5, 4);
  const watch = first?.watch('/**');
  // Closing the client rejects this, unless an event has arrived by then.
  watch?.next().catch(() => {});
  await connectAs('modest', 1);
  const [most, ...others] = lines(await run(['-json', 'clients']));
  expect(most).toMatchObject({
    address: '127.0.0.1',
    program: 'leaky?[2J',
    protocol: 'native',
    name: 'operator',
    connections: 9,
    waits: 1,
    unsentBytes: 0,
    nodes: nodes.map(({ address }) => address).sort(),
  });
  expect(others.find(({ program }) => program === 'modest')).toMatchObject({ connections: 1 });

  const { output, errors, status } = await run(['clients']);
  expect([status, errors]).toEqual([0, '']);
  expect(output).toMatch(
    /^ADDRESS +CONNECTIONS +REQUESTS.*\n127\.0\.0\.1 +9 .* native +leaky\?\[2J\n/,
  );
});

test('closes one connection or all from an address, and the client reconnects', async () => {
  await connectAs('closed', 1);
  const found = lines(await run(['-json', 'clients', '127.0.0.1']));
  const one = found.find(({ program }) => program === 'closed');
  const from = `127.0.0.1:${one?.port}`;
  expect((await run(['clients', from])).output).toContain(`\n${from} `);
  expect(await run(['clients', '-close', from])).toEqual({
    status: 0,
    output: `closed 1 connection from ${from}\n`,
    errors: '',
  });
  expect(await run(['clients', from])).toMatchObject({ status: 1, output: '' });
  const [client] = await connectAs('all', 1);
  expect((await run(['clients', '-close', '::ffff:127.0.0.1'])).output).toMatch(/^closed \d+ conn/);
  // The client has reconnected.
  expect(await client?.revision()).toBeGreaterThan(0);
});

test('rejects an invalid address, and a client without the read-write secret', async () => {
  expect(await run(['clients', 'db1'])).toMatchObject({
    status: 2,
    errors: expect.stringContaining('invalid client address "db1"') as string,
  });
  expect((await run(['clients', '-close'])).errors).toContain('--close needs an address');
  expect((await run(['clients'], 'r')).errors).toContain('permission denied');
});

test('reports unresponsive and outdated nodes, and counts the others', async () => {
  const notes: string[] = [];
  const health = (i: number) => ({
    address: `n${i}:1`,
    nodeId: `N${i}`,
    clockMs: null,
    members: [0, 1, 2].map((n) => ({ address: `n${n}:1` })),
    replicas: null,
  });
  const client = (i: number) => ({
    admin: { health: async () => health(i) },
    close: async () => {},
    [Symbol.asyncDispose]: async () => {},
  });
  const context = {
    uri: 'doozer:?ca=n0:1',
    connect: async () => client(0),
    connectTo: async (address: string) => {
      if (address !== 'n2:1') return client(Number(address[1]));
      throw new ClusterError('ERR_UNREACHABLE', 'Cannot reach n2:1: connection refused');
    },
    printNotice: (what: string) => void notes.push(what),
  } as unknown as CommandContext;
  const results = await runOnAllNodes(context, async (_, address) => {
    if (address === 'n0:1') return ['counted'];
    throw new ClusterError('ERR_TIMEOUT', 'no response');
  });
  expect(results).toEqual({ results: ['counted'], isComplete: false });
  expect(notes.sort()).toEqual([
    'doozer: skipping n1:1: no response',
    'doozer: skipping n2:1: connection refused',
  ]);
});

test('sorts groups by the total connections of their address first', () => {
  const from = (address: string, program: string, port: number): ClientConnection => ({
    ...{ address, port, program, protocol: 'native', name: '', openMs: port, requests: 0 },
    ...{ waits: 1, unsentBytes: 2, node: 'n0:1', requestsPerSecond: 0.5 },
  });
  const one = [1, 2].map((port) => from('10.0.0.1', 'a', port));
  const many = ['a', 'b', 'c'].map((program, port) => from('10.0.0.2', program, port));
  const groups = groupConnections([...one, ...many]);
  expect(groups.map(({ address }) => address)).toEqual([...many, one[0]].map((it) => it?.address));
  expect(groups.at(-1)).toMatchObject({
    connections: 2,
    openMs: 2,
    waits: 2,
    requestsPerSecond: 1,
  });
});
