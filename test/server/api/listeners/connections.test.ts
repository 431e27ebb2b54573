// Listing and closing a node's client connections as an operator.

import { get } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../src/client/connect/index.ts';
import { encodeDoozerRequest } from '../../../../src/protocol/legacy/index.ts';
import type { NativeReply, NativeRequest } from '../../../../src/protocol/native/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { until } from '../../../support/until.ts';
import { request } from '../rpc/support/doozer.ts';
import { ServedNode, type ServedNodeOptions } from './support/served.ts';

type ConnectionsRequest = Extract<NativeRequest, { readonly kind: 'connections' | 'disconnect' }>;
const all: ConnectionsRequest = { kind: 'connections', tag: 1 };

/** Sends a request as a client that has `secret` but no socket, and returns the reply. */
function ask(
  { server }: ServedNode,
  question: ConnectionsRequest,
  secret = 'w',
): NativeReply | undefined {
  const replies: NativeReply[] = [];
  const sink = {
    sendReply: (reply: NativeReply) => void replies.push(reply),
    hasCapacity: () => true,
  };
  const hello = { version: nativeProtocol.newest, clusterName: null, secret, client: 'test' };
  const { session } = server.openNativeSession(hello, sink, () => {}, '127.0.0.1');
  session?.handle(question);
  session?.close();
  return replies[0];
}

const listed = (served: ServedNode, question = all, secret = 'w') => {
  const reply = ask(served, question, secret);
  return reply?.kind === 'connections' ? reply.connections : [];
};

const doozer = async (served: ServedNode, from: string, ...verbs: Parameters<typeof request>[]) => {
  const client = await served.dial(from);
  for (const verb of verbs) client.write(encodeDoozerRequest(request(...verb)));
  return client;
};

async function native(served: ServedNode, program: string) {
  const uri = `doozer:?ca=${served.listener.address()}&sk=w`;
  const client = await connect({ uri, client: program, sessionLengthMs: null });
  onTestFinished(() => client.close());
  return client;
}

const open = (options: ServedNodeOptions = {}) =>
  ServedNode.open({ secrets: { rw: 'w', ro: 'r' }, ...options });

test('lists connections with their protocol, program and activity', async () => {
  const served = await open();
  await served.dial('127.0.0.2');
  await doozer(served, '127.0.0.3', ['SELF', { tag: 1 }], ['WAIT', { tag: 2, path: '/a', rev: 9 }]);
  const client = await native(served, `billing 1.2 ${'x'.repeat(100)}`);
  const watch = client.watch('/**');
  await until(() => served.node.watches.size > 0);
  const { port } = served;
  const headers = { authorization: 'Bearer w', 'user-agent': 'curl/8' };
  await new Promise((resolve) => {
    get({ port, path: '/v1/tree/a', headers }, (answer) => resolve(answer.resume()));
  });
  get({ port, path: '/v1/watch?glob=/a', headers, agent: false }, (answer) => {
    onTestFinished(() => void answer.destroy());
  });
  await until(() => listed(served).filter(({ protocol }) => protocol === 'http').length === 2);

  const found = listed(served).map(({ openMs, port: from, ...rest }) => {
    expect(openMs).toBeGreaterThanOrEqual(0);
    expect(from).toBeGreaterThan(0);
    return rest;
  });
  const usual = { address: '127.0.0.1', unsentBytes: 0, program: '', requests: 0, waits: 0 };
  const http = { ...usual, protocol: 'http', program: 'curl/8', name: 'operator', requests: 1 };
  expect(found).toEqual([
    { ...usual, address: '127.0.0.2', protocol: '', name: '' },
    { ...usual, address: '127.0.0.3', protocol: 'doozer', name: '', requests: 2 },
    {
      ...usual,
      protocol: 'native',
      program: `billing 1.2 ${'x'.repeat(52)}`,
      name: 'operator',
      requests: expect.any(Number),
      waits: 1,
    },
    http,
    { ...http, waits: 1 },
  ]);
  await watch.return();
});

test('does not count pings as requests', async () => {
  const { server } = await open();
  const hello = { version: nativeProtocol.newest, clusterName: null, secret: 'w', client: 'test' };
  const sink = { sendReply: () => {}, hasCapacity: () => true };
  const { session } = server.openNativeSession(hello, sink, () => {});
  for (const kind of ['ping', 'self', 'ping'] as const) session?.handle({ kind, tag: 1 });
  expect(session?.client.receivedRequestCount).toBe(1);
  session?.close();
});

test('reports the bytes that a client has not read', async () => {
  const served = await open({ secrets: { rw: '', ro: '' } });
  served.node.set('/big', 'x'.repeat(500_000));
  const client = await doozer(served, '127.0.0.2');
  client.socket.pause();
  await until(() => {
    client.write(encodeDoozerRequest(request('GET', { tag: 1, path: '/big' })));
    return (listed(served, all, '')[0]?.unsentBytes ?? 0) > 100_000;
  });
});

test('only operators may list or close connections', async () => {
  const served = await open();
  const client = await doozer(served, '127.0.0.2', ['SELF', { tag: 1 }]);
  await client.got(1);
  const close: ConnectionsRequest = {
    kind: 'disconnect',
    tag: 1,
    address: '127.0.0.2',
    port: null,
  };
  for (const secret of ['', 'r']) {
    for (const question of [all, close]) {
      expect(ask(served, question, secret)).toMatchObject({ code: 'ERR_ACCESS_DENIED' });
    }
  }
  expect(listed(served)).toHaveLength(1);
});

test('closes one connection, or all connections from an address', async () => {
  const served = await open();
  const dial = () => doozer(served, '127.0.0.2', ['SELF', { tag: 1 }]);
  const [first, second, third] = [await dial(), await dial(), await dial()];
  for (const client of [first, second, third]) await client.got(1);
  const from = { kind: 'disconnect', tag: 1, address: '::ffff:127.0.0.2' } as const;
  const port = second.socket.localPort ?? 0;
  expect(listed(served, { ...from, port })).toMatchObject([{ port }]);
  await second.until(() => second.closed);
  expect(first.closed).toBe(false);
  expect(listed(served, { ...from, port: null })).toHaveLength(2);
  await first.until(() => first.closed && third.closed);
  expect(listed(served)).toEqual([]);
  expect(listed(served, { ...from, port: null })).toEqual([]);
});
