// @slow
import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { expect, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import { encodeDoozerRequest } from '../../../../src/protocol/legacy/index.ts';
import { ConnectionLimiter } from '../../../../src/server/api/listeners/index.ts';
import { eventually } from '../../../support/until.ts';
import { request } from '../rpc/support/doozer.ts';
import { realClock, ServedNode } from './support/served.ts';

let nextPort = 1024;

function createSocket(remoteAddress: string): Socket {
  const socket = Object.assign(new EventEmitter(), {
    remoteAddress,
    remotePort: nextPort++,
    localAddress: '10.0.0.1',
    destroyed: false,
    destroy: () => {
      socket.destroyed = true;
      socket.emit('close');
    },
  });
  return socket as unknown as Socket;
}

/** Opens a connection from each address in turn, and returns each rejection reason. */
const enter = (limiter: ConnectionLimiter, ...addresses: string[]) =>
  addresses.map((address) => {
    const socket = createSocket(address);
    return limiter.tryRegister(socket) ? limiter.admitClient(socket) : 'closed';
  });

test('limits each address separately, whatever its notation', () => {
  const limiter = new ConnectionLimiter({ perAddressMax: 2 });
  const reason = 'This node has 2 connections from 10.0.0.7 and takes no more from there';
  expect(enter(limiter, '10.0.0.7', '::ffff:10.0.0.7', '10.0.0.7', '10.0.0.8')).toEqual([
    null,
    null,
    reason,
    null,
  ]);
  expect(limiter.rejectedCountByLimit).toEqual({ node: 0, address: 1 });
});

test('does not count peers or closed connections', () => {
  const limiter = new ConnectionLimiter({ perAddressMax: 1 });
  const [peer, client] = [createSocket('10.0.0.7'), createSocket('10.0.0.7')];
  limiter.tryRegister(peer);
  limiter.markAsNonClient(peer);
  limiter.tryRegister(client);
  expect(limiter.admitClient(client)).toBeNull();
  client.emit('close');
  peer.emit('close');
  expect(enter(limiter, '10.0.0.7', '10.0.0.7')).toEqual([null, expect.any(String)]);
});

test('admits exactly the limit from a burst of connections', () => {
  const limiter = new ConnectionLimiter({ perAddressMax: 2 });
  const sockets = Array.from({ length: 5 }, () => createSocket('10.0.0.7'));
  for (const socket of sockets) limiter.tryRegister(socket);
  const staying = sockets.filter((socket) => limiter.admitClient(socket) === null);
  expect(staying).toEqual(sockets.slice(3));
});

test('evicts the oldest idle connection when the spare capacity is used up, but never a client or peer', () => {
  const limiter = new ConnectionLimiter({ connectionsMax: 1 });
  const sockets = Array.from({ length: limiter.totalConnectionsMax }, () =>
    createSocket('10.0.0.7'),
  );
  for (const socket of sockets) limiter.tryRegister(socket);
  limiter.markAsNonClient(sockets[1]);
  expect(enter(limiter, '10.0.0.8')).toEqual([
    'This node has 1 connections and takes no more; raise --max-connections',
  ]);
  expect(sockets.filter(({ destroyed }) => destroyed)).toEqual([sockets[2]]);
  expect(limiter.rejectedCountByLimit.node).toBe(2);
});

test('rejects connections when peers use all the spare capacity above the client limit', () => {
  const limiter = new ConnectionLimiter({ connectionsMax: 1 });
  for (let i = 0; i < limiter.totalConnectionsMax; i++) {
    const socket = createSocket('10.0.0.7');
    limiter.tryRegister(socket);
    if (i > 0) limiter.markAsNonClient(socket);
  }
  expect(enter(limiter, '10.0.0.8')).toEqual(['closed']);
});

test('tells a rejected client the reason even when idle connections use all the spare capacity', async () => {
  const limiter = new ConnectionLimiter({ openFilesMax: 16 });
  const served = await ServedNode.open({ limiter });
  for (let i = 0; i < limiter.totalConnectionsMax + 3; i++) await served.dial('127.0.0.2');
  const client = await served.dial('127.0.0.3');
  client.write(encodeDoozerRequest(request('SELF', { tag: 1 })));
  await client.until(() => client.closed);
  expect(client.bytes.toString()).toContain('takes no more');
});

test('evicts the rejected connections of an address when its spare capacity is used up', () => {
  const limiter = new ConnectionLimiter({ perAddressMax: 1 });
  const all = enter(limiter, ...Array<string>(limits.connectionsReserve + 2).fill('10.0.0.7'));
  expect(all.at(-1)).toContain('from 10.0.0.7');
  expect(limiter.rejectedCountByLimit.address).toBe(limits.connectionsReserve + 1);
  expect(enter(limiter, '10.0.0.8')).toEqual([null]);
});

test('raises the alarm once, and clears it after a minute without rejections', () => {
  vi.useFakeTimers();
  try {
    const transitions: string[] = [];
    const alarms = new Alarms(({ name }, state) => transitions.push(`${name} ${state}`));
    const limiter = new ConnectionLimiter({ perAddressMax: 1, alarms });
    enter(limiter, '10.0.0.7', '10.0.0.7', '10.0.0.8', '10.0.0.8');
    vi.advanceTimersByTime(limits.addressFullMs - 1);
    enter(limiter, '10.0.0.7');
    vi.advanceTimersByTime(limits.addressFullMs - 1);
    expect(transitions).toEqual(['address-full raised']);
    vi.advanceTimersByTime(1);
    expect(transitions).toEqual(['address-full raised', 'address-full cleared']);
  } finally {
    vi.useRealTimers();
  }
});

test('closes an idle connection above the limit after a timeout', async () => {
  let later = () => {};
  const clock = {
    ...realClock,
    after: (ms: number, then: () => void) => {
      if (ms !== limits.requestTimeoutMs) return realClock.after(ms, then);
      later = then;
      return { cancel: () => {} };
    },
  };
  const served = await ServedNode.open({
    clock,
    limiter: new ConnectionLimiter({ perAddressMax: 1 }),
  });
  const self = encodeDoozerRequest(request('SELF', { tag: 1 }));
  const first = await served.dial('127.0.0.2');
  first.write(self);
  await first.got(1);
  const second = await served.dial('127.0.0.2');
  await eventually(() => expect(served.listener.connectionCount).toBe(2));
  later();
  await second.until(() => second.closed);
  expect(first.closed).toBe(false);
});

test.each([
  [null, limits.purposeConnectionsReserve],
  [128, 4],
])(
  'with the open-file limit %s, each purpose has %i connections of its own',
  (openFilesMax, count) => {
    const limiter = new ConnectionLimiter({ connectionsMax: 1, openFilesMax });
    const leak = () => enter(limiter, ...Array(2 * limits.connectionsReserve).fill('10.0.0.7'));
    const fill = (purpose) =>
      Array.from({ length: count + 1 }, () => createSocket('10.0.0.7')).filter(
        (socket) => limiter.tryRegister(socket) && limiter.admitClient(socket, purpose) === null,
      );
    leak();
    const admitted = ['member', 'replica', 'operator'].map(fill);
    expect(admitted.map(({ length }) => length)).toEqual([count, count, count]);
    expect(leak()).not.toContain('closed');
    expect(admitted.flat().filter(({ destroyed }) => destroyed)).toEqual([]);
    admitted[0][0].destroy();
    expect(leak()).not.toContain(null);
    expect(fill('member')).toHaveLength(1);
  },
);

test('a fast leak does not evict the handshake of another machine', () => {
  const limiter = new ConnectionLimiter({ connectionsMax: 1 });
  enter(limiter, '10.0.0.7');
  const handshake = createSocket('10.0.0.8');
  limiter.tryRegister(handshake);
  enter(limiter, ...Array(2 * limits.connectionsReserve).fill('10.0.0.7'));
  expect(handshake.destroyed).toBe(false);
});

test('evicts one connection for each new one, and blames no limit per address that is not set', () => {
  const limiter = new ConnectionLimiter({ connectionsMax: 1 });
  // A real socket reports its closure later.
  for (let i = 0; i <= limiter.totalConnectionsMax; i++)
    limiter.tryRegister(Object.assign(createSocket('10.0.0.7'), { destroy: () => {} }));
  expect(limiter.rejectedCountByLimit).toEqual({ node: 1, address: 0 });
});
