import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { DnsServer } from '../../../src/agent/gateway/dns.ts';
import { limits } from '../../../src/base/index.ts';
import { encodeQuery, formatAnswers, readMessage } from '../../support/dns.ts';
import { lineLogger } from '../../support/line-logger.ts';
import { createTable } from './support/tables.ts';

const open: { close(): void }[] = [];
afterEach(() => {
  for (const one of open.splice(0)) one.close();
});

async function startDnsServer(files: Readonly<Record<string, unknown>>) {
  const { table } = createTable(files);
  const dns = new DnsServer({ directory: table, domain: 'doozer', logger: lineLogger([]) });
  open.push(dns);
  const address = await dns.listen('127.0.0.1:0');
  return { dns, address, port: Number(address.split(':')[1]) };
}

const framed = (message: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from([message.length >> 8, message.length & 0xff]), message]);

test('serves UDP and TCP on one port and counts the responses', async () => {
  const { dns, port } = await startDnsServer({ '/service/web/a': { address: '10.0.0.5:80' } });
  const socket = createSocket('udp4');
  open.push(socket);
  socket.send(encodeQuery('web.service.doozer', 'A'), port, '127.0.0.1');
  const [datagram] = (await once(socket, 'message')) as [Buffer];
  expect(formatAnswers(readMessage(datagram))).toEqual(['A 10.0.0.5']);
  const tcp = connect(port, '127.0.0.1');
  open.push({ close: () => tcp.destroy() });
  tcp.write(framed(encodeQuery('none.service.doozer', 'A')));
  const [answer] = (await once(tcp, 'data')) as [Buffer];
  expect(readMessage(answer.subarray(2)).rcode).toBe('NXDOMAIN');
  expect([...dns.responseCounts()]).toEqual([
    ['udp', 'NOERROR', 1],
    ['tcp', 'NXDOMAIN', 1],
  ]);
});

test('answers pipelined, fragmented TCP queries, with backpressure for a slow reader', async () => {
  const many = Object.fromEntries(
    Array.from({ length: 250 }, (_, i) => [
      `/service/web/i-${i}`,
      { address: `10.0.0.${i + 1}:80` },
    ]),
  );
  const { dns, port } = await startDnsServer(many);
  const tcp = connect(port, '127.0.0.1');
  open.push({ close: () => tcp.destroy() });
  const count = 3000;
  const all = Buffer.concat(
    Array.from({ length: count }, () => framed(encodeQuery('web.service.doozer', 'A'))),
  );
  tcp.write(all.subarray(0, 1001));
  await once(tcp, 'connect');
  tcp.write(all.subarray(1001));
  // 12 MB of responses exceed both the server's limit and the kernel's buffers.
  let bytes = 0;
  tcp.pause();
  await expect.poll(() => [...dns.responseCounts()][0]?.[2] ?? 0).toBeGreaterThan(100);
  expect([...dns.responseCounts()][0]?.[2]).toBeLessThan(count);
  tcp.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
  });
  tcp.resume();
  const size = 2 + encodeQuery('web.service.doozer', 'A').length + 250 * 16;
  await expect.poll(() => bytes).toBe(count * size);
});

test('closes the longest-idle connection at the connection limit', async () => {
  // Otherwise the idle timeout could close the connections first.
  const setIdleTimeout = vi.spyOn(Socket.prototype, 'setTimeout').mockReturnThis();
  onTestFinished(() => setIdleTimeout.mockRestore());
  const { port } = await startDnsServer({});
  const sockets = [];
  for (let i = 0; i <= limits.dnsConnectionsMax; i++) {
    const socket = connect(port, '127.0.0.1');
    socket.on('error', () => undefined);
    open.push({ close: () => socket.destroy() });
    sockets.push(socket);
    if (i % 100 === 0) await once(socket, 'connect');
  }
  const [first, second] = sockets;
  first?.resume();
  if (first?.closed === false) await once(first, 'close');
  expect(second?.destroyed).toBe(false);
});

test('reports a port that is in use, with advice', async () => {
  const { address } = await startDnsServer({});
  const other = new DnsServer({
    directory: createTable({}).table,
    domain: 'doozer',
    logger: lineLogger([]),
  });
  open.push(other);
  await expect(other.listen(address)).rejects.toThrow(/the address is in use.*use another port/);
  const socket = createSocket('udp4');
  open.push(socket);
  await new Promise<void>((bound) => socket.bind(0, '127.0.0.1', bound));
  const taken = `127.0.0.1:${socket.address().port}`;
  await expect(other.listen(taken)).rejects.toThrow(/the address is in use/);
});
