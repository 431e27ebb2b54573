import { describe, expect, test } from 'vitest';
import { InternalErrors, limits } from '../../../../../src/base/index.ts';
import { encodeProtobuf, methods } from '../../../../../src/protocol/etcd/index.ts';
import { GrpcTransport } from '../../../../../src/server/api/etcd/grpc/index.ts';
import { PartialFrameBudget, UnsentBudget } from '../../../../../src/server/api/rpc/index.ts';
import {
  data,
  END,
  frame,
  grpcFields,
  headers,
  join,
  message,
  openWindows,
  ping,
  preface,
  repeat,
  reset,
  SETTINGS,
} from '../../../../protocol/http2/support.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const mib = 1024 * 1024;
const handshake = join(preface, frame(SETTINGS, 0, 0));
const open = (id, name = 'range', more = {}) =>
  headers(id, grpcFields({ ':path': methods[name].path, ...more }));
const request = (id, flags = END) =>
  data(id, message(encodeProtobuf(methods.range.request, { key: 'a' })), flags);
const large = { kvs: [{ key: 'a', value: new Uint8Array(mib) }] };

/** A transport between a recording socket and calls that the test answers itself. */
function connect({ first = handshake, unsentBudget = new UnsentBudget(), refusal = null } = {}) {
  const clock = new FakeClock();
  const logger = { debug: () => {}, error: () => {} };
  const errors = new InternalErrors({ clock, logger });
  const partialFrameBudget = new PartialFrameBudget({ clock });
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
    close: () => {},
    openCall: (stream) => {
      const events = [];
      calls.push({ stream, events });
      const record = (name) => () => events.push(name);
      const names = ['message', 'halfClose', 'cancel', 'drain'];
      return Object.fromEntries(names.map((name) => [name, record(name)]));
    },
  };
  const transport = new GrpcTransport(
    { clock, logger, errors, unsentBudget, partialFrameBudget },
    wire,
    dispatcher,
    refusal,
  );
  const send = async (...parts) => {
    transport.onData(join(...parts));
    await clock.quiet();
  };
  transport.onData(first);
  return { transport, calls, clock, errors, send, partialFrameBudget, wire, writes };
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
  expect(calls.map(({ stream }) => stream)).toMatchObject([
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
  expect(calls.map(({ events }) => events)).toEqual([['message', 'halfClose'], ['cancel']]);
  expect(writes.join()).toContain('without a request message');
});

test('stops reading a stream whose responses are not read, and resumes it later', async () => {
  const { calls, send } = connect();
  await send(open(1, 'watch'));
  const [{ events, stream }] = calls;
  stream.send({ events: [{ kv: large.kvs[0] }] });
  await send(repeat(3, () => data(1, message(new Uint8Array(0)))));
  expect(events).toEqual(['message']);
  await send(openWindows);
  expect(events).toEqual(['message', 'message', 'message', 'drain']);
});

test('refuses calls above the unsent budget, and closes the connection at twice the budget', async () => {
  const unsent = new UnsentBudget(1.5 * mib);
  const { transport, calls, send, wire, writes } = connect({ unsentBudget: unsent });
  await send(repeat(5, (i) => join(open(2 * i + 1), request(2 * i + 1))));
  for (const { stream } of calls.slice(0, 2)) stream.send(large);
  await send(open(11));
  expect(writes.join()).toContain('too many requests');
  expect([calls.length, calls[4].stream.hasCapacity(), wire.isCut]).toEqual([5, false, false]);

  const other = connect({ unsentBudget: unsent });
  await other.send(openWindows, open(1), request(1));
  expect(other.calls[0].stream.hasCapacity()).toBe(true);

  for (const { stream } of calls.slice(2)) stream.send(large);
  expect(wire.isCut).toBe(true);
  transport.onClosed();
  expect(unsent.usedBytes).toBe(0);
});

test('wakes the calls that waited for the unsent budget', async () => {
  const { calls, send } = connect({ unsentBudget: new UnsentBudget(mib / 2) });
  await send(open(1), request(1), open(3, 'watch'));
  calls[0].stream.send(large);
  expect(calls[1].stream.hasCapacity()).toBe(false);
  await send(openWindows);
  expect(calls[1].events).toEqual(['drain']);
});

test('times out an incomplete handshake or message, but not an idle connection', async () => {
  const [silent, stalled, idle] = [connect({ first: preface }), connect(), connect()];
  await stalled.send(open(1), data(1, message(new Uint8Array(100)).subarray(0, 50)));
  expect(stalled.partialFrameBudget.bufferedBytes).toBeGreaterThan(0);
  for (const { clock } of [silent, stalled, idle]) clock.pass(2 * limits.partialMessageTimeoutMs);
  expect([silent, stalled, idle].map(({ wire }) => wire.isCut)).toEqual([true, true, false]);
  expect(stalled.partialFrameBudget.bufferedBytes).toBe(0);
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
