import { describe, expect, test } from 'vitest';
import { limits } from '../../../../../src/base/index.ts';
import { encodeProtobuf, methods } from '../../../../../src/protocol/etcd/index.ts';
import { GrpcTransport } from '../../../../../src/server/api/etcd/grpc/index.ts';
import {
  data,
  END,
  frame,
  grpcFields,
  headers,
  join,
  message,
  ping,
  preface,
  repeat,
  reset,
  SETTINGS,
} from '../../../../protocol/http2/support.ts';
import { FakeEtcd } from '../fake-server.ts';

const handshake = join(preface, frame(SETTINGS, 0, 0));
const open = (id, name = 'range', more = {}) =>
  headers(id, grpcFields({ ':path': methods[name].path, ...more }));
const request = (id, flags = END) =>
  data(id, message(encodeProtobuf(methods.range.request, { key: 'a' })), flags);

/** A transport between a recording socket and calls that the test answers itself. */
function connect({ first = handshake, refusal = null } = {}) {
  const { clock, connection, server } = new FakeEtcd({ shouldRethrow: false });
  const { errors, memory: account } = server;
  const { logger } = server.environment;
  const writes = [];
  const calls = [];
  const wire = {
    address: '127.0.0.1',
    unsentBytes: 0,
    isSendBufferFull: false,
    isCut: false,
    write: (chunks) => writes.push(Buffer.concat(chunks).toString('latin1')),
    pause: () => {},
    resume: () => {},
    close: () => {},
    destroy: () => {
      wire.isCut = true;
    },
  };
  const dispatcher = {
    context: connection.context,
    admittedCallCount: 0,
    close: () => {},
    openCall: (stream) => {
      const events = [];
      calls.push({ stream, events, metadata: { ...stream } });
      const record = (name) => () => events.push(name);
      const names = ['message', 'halfClose', 'cancel', 'drain'];
      return {
        ...Object.fromEntries(names.map((name) => [name, record(name)])),
        admit: () => true,
      };
    },
  };
  const transport = new GrpcTransport(
    { clock, logger, errors, account },
    wire,
    () => dispatcher,
    refusal,
  );
  const send = async (...parts) => {
    transport.onData(join(...parts));
    await clock.quiet();
  };
  transport.onData(first);
  return { transport, calls, clock, errors, send, wire, writes };
}

describe('the acknowledgement of a ping', () => {
  async function pinged() {
    const connection = connect();
    await connection.send();
    connection.writes.length = 0;
    await connection.send(ping, open(1), request(1));
    return { ...connection, acks: () => connection.writes.join('').split('12345678').length - 1 };
  }

  test('follows small responses after a delay', async () => {
    const { acks, calls, clock, writes } = await pinged();
    calls[0].stream.end(null);
    await clock.advance(249);
    expect(writes).toEqual([expect.stringContaining('grpc-status')]);
    expect(acks()).toBe(0);
    await clock.advance(1);
    expect(acks()).toBe(1);
  });

  test('is sent once the responses could fill half of the initial window', async () => {
    const { acks, calls, clock } = await pinged();
    for (const expected of [0, 1]) {
      calls[0].stream.send({ kvs: [{ key: 'a', value: new Uint8Array(16 * 1024) }] });
      await clock.quiet();
      expect(acks()).toBe(expected);
    }
  });

  test('is sent at once if another ping follows', async () => {
    const { acks, send } = await pinged();
    await send(ping);
    expect(acks()).toBe(2);
  });
});

test('passes the token, the leader requirement and the timeout to the call', async () => {
  const { calls, send } = connect();
  await send(open(1, 'watch', { token: 't', hasleader: 'true', 'grpc-timeout': '3S' }));
  await send(open(3, 'range', { authorization: 'u' }), request(3));
  expect(calls.map(({ metadata }) => metadata)).toMatchObject([
    { method: methods.watch, token: 't', requiresLeader: true, timeoutMs: 3000 },
    { method: methods.range, token: 'u', requiresLeader: false, timeoutMs: null },
  ]);
  await send(reset(1));
  expect(calls.map(({ events }) => events)).toEqual([['cancel'], ['message', 'halfClose']]);
});

test('sends the responses of one task in one write', async () => {
  const { calls, clock, send, writes } = connect();
  await send(repeat(50, (i) => join(open(2 * i + 1), request(2 * i + 1))));
  writes.length = 0;
  for (const { stream } of calls) {
    stream.send({});
    stream.end(null);
  }
  await clock.quiet();
  expect([calls.length, writes.length]).toEqual([50, 1]);
});

test('runs a unary call once, and fails it if it has no request', async () => {
  const { calls, send, writes } = connect();
  await send(open(1), request(1, 0), request(1), open(3), frame(0, END, 3));
  expect(calls.map(({ events }) => events)).toEqual([['message'], ['cancel']]);
  expect(writes.join()).toContain('without a request message');
});

test('times out an incomplete handshake or message, but not an idle connection', async () => {
  const [silent, stalled, idle] = [connect({ first: preface }), connect(), connect()];
  await stalled.send(open(1), data(1, message(new Uint8Array(100)).subarray(0, 50)));
  for (const { clock } of [silent, stalled, idle]) clock.pass(2 * limits.partialMessageTimeoutMs);
  expect([silent, stalled, idle].map(({ wire }) => wire.isCut)).toEqual([true, true, false]);
});

test('tells a rejected client the reason, and then closes', async () => {
  const { calls, clock, send, wire, writes } = connect({ refusal: { code: 14, message: 'full' } });
  await send(open(1), request(1));
  expect([calls, writes.join().includes('full'), wire.isCut]).toEqual([[], true, false]);
  clock.pass(limits.closeGraceMs + 1);
  expect(wire.isCut).toBe(true);
});

test('an exception while encoding closes only the connection', async () => {
  const { calls, errors, send, wire } = connect();
  await send(open(1), request(1));
  calls[0].stream.send({ kvs: [{ key: 'a', lease: Symbol() }] });
  expect([wire.isCut, errors.counts]).toEqual([true, [['etcd', 1]]]);
});
