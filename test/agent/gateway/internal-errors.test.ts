// An unexpected exception in the gateway must fail only the request or the stored file that caused
// it.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { AdminPort } from '../../../src/agent/gateway/admin.ts';
import { DnsServer } from '../../../src/agent/gateway/dns.ts';
import { createRegistry } from '../../../src/agent/gateway/metrics.ts';
import { ProxiedInstance } from '../../../src/agent/gateway/proxy/instance.ts';
import { InternalErrors } from '../../../src/base/index.ts';
import { systemClock } from '../../../src/io/system/index.ts';
import { silentLogger as logger } from '../../server/api/rpc/support/silent.ts';
import { encodeQuery, readMessage } from '../../support/dns.ts';
import { eventually } from '../../support/until.ts';
import { instance, sendRequest, startProxy } from './proxy/support/proxied.ts';
import { createTable } from './support/tables.ts';

const boom = (): never => {
  throw new TypeError('boom');
};
const newErrors = () => new InternalErrors({ clock: systemClock(), logger });
const files = { '/service/web/a': { address: '10.0.0.5:80' } };

afterEach(() => vi.restoreAllMocks());

test('the proxy responds with 500 after an exception, and says whether the service may have received the request', async () => {
  const errors = newErrors();
  const { directory, port, proxy } = await startProxy({ errors });
  directory.serve('web', [(await instance((_, response) => response.end('ok'))).port]);
  vi.spyOn(directory, 'findRoute').mockImplementationOnce(boom);
  expect(await sendRequest(port, 'web.localhost')).toMatchObject({
    status: 500,
    body: expect.stringContaining('not forwarded'),
  });
  vi.spyOn(ProxiedInstance.prototype, 'recordSuccess').mockImplementationOnce(boom);
  expect(await sendRequest(port, 'web.localhost')).toMatchObject({
    status: 500,
    body: expect.stringContaining('may have processed'),
  });
  expect((await sendRequest(port, 'web.localhost')).body).toBe('ok');
  expect(errors.counts).toEqual([['proxy', 2]]);
  await eventually(() => expect(proxy.stats().open).toBe(0));
});

test('the DNS server responds with SERVFAIL after an exception', async () => {
  const [errors, { table }] = [newErrors(), createTable(files)];
  const dns = new DnsServer({ directory: table, domain: 'doozer', logger, errors });
  const port = Number((await dns.listen('127.0.0.1:0')).split(':')[1]);
  const socket = createSocket('udp4');
  onTestFinished(() => {
    socket.close();
    dns.close();
  });
  vi.spyOn(table, 'endpoints').mockImplementationOnce(boom);
  for (const code of ['SERVFAIL', 'NOERROR']) {
    socket.send(encodeQuery('web.service.doozer', 'A'), port, '127.0.0.1');
    expect(readMessage((await once(socket, 'message'))[0]).rcode).toBe(code);
  }
  expect(errors.counts).toEqual([['dns', 1]]);
});

test('the admin port responds with 500 after an exception', async () => {
  const [errors, { table }] = [newErrors(), createTable(files)];
  const admin = new AdminPort(table, createRegistry([]), errors);
  const url = `http://${await admin.listen('127.0.0.1:0')}/services`;
  onTestFinished(() => admin.close());
  vi.spyOn(table, 'list').mockImplementationOnce(boom);
  expect((await fetch(url)).status).toBe(500);
  expect((await fetch(url)).status).toBe(200);
  expect(errors.counts).toEqual([['admin', 1]]);
});

test('a file whose parser throws is ignored, with a reason and a log line', () => {
  const { table, set, lines } = createTable(files);
  const unreadable = Object.defineProperty({}, 'address', { get: boom, enumerable: true });
  vi.spyOn(JSON, 'parse').mockReturnValueOnce(unreadable);
  set('/service/web/b', { address: '10.0.0.6:80' });
  expect(table.endpoints('web')).toMatchObject([{ id: 'a' }]);
  expect(table.list()[0]?.[1][1]?.trouble).toContain('internal error');
  expect(lines).toEqual([expect.stringContaining('"source":"file","what":"/service/web/b"')]);
});
