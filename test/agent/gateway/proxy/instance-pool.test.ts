import { once } from 'node:events';
import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { InstancePool } from '../../../../src/agent/gateway/proxy/instance-pool.ts';
import { proxyTimeouts } from '../../../../src/agent/gateway/proxy/times.ts';
import { limits } from '../../../../src/base/index.ts';
import { rawInstance } from './support/proxied.ts';

it.each([
  ['are bound to past clients', ''],
  ['the instance has not closed yet', 'Connection: close\r\n'],
])('frees the ports of many connections that %s by resetting them @slow', async (_, header) => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const port = await rawInstance((socket) => {
    socket.on('data', () => socket.write(`HTTP/1.1 204 No Content\r\n${header}\r\n`));
  });
  const pool = new InstancePool('127.0.0.1', port, proxyTimeouts({ idleMs: 600_000 }));
  onTestFinished(() => pool.close());
  const reset = vi.spyOn(Socket.prototype, 'resetAndDestroy');
  onTestFinished(() => reset.mockRestore());
  for (let i = 0; i < limits.proxyClosesPerMinuteMax + 10; i++) {
    const client = new Socket();
    const connection = pool.acquire('recent', client);
    await once(connection.socket, 'connect');
    await new Promise((onEnd, onFailure) => {
      connection.assign({ onHead: () => {}, onEnd, onFailure, onException: onFailure });
      pool.bind(connection, client);
      connection.startRequest('POST / HTTP/1.1\r\nContent-Length: 1\r\n\r\nx', false, true);
      connection.endRequest();
    });
  }
  // The last bound connection is still idle.
  expect(reset).toHaveBeenCalledTimes(header === '' ? 9 : 10);
});
