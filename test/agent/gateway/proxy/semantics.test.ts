// Rules of RFC 9110 and RFC 9112 for intermediaries.

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../../support/until.ts';
import { rawInstance, sendRaw, sendRequest, startProxy } from './support/proxied.ts';

/** Starts a proxy, and an instance that records its input and sends `answer` after the headers. */
async function proxyFor(answer: string | null, deps = {}) {
  const { directory, port, proxy } = await startProxy(deps);
  const upstream = { text: '', socket: null };
  const own = await rawInstance((socket) => {
    upstream.socket = socket;
    socket.on('data', (chunk) => {
      upstream.text += chunk;
    });
    if (answer !== null) socket.once('data', () => socket.write(answer));
  });
  directory.serve('web', [own]);
  return { port, proxy, upstream };
}

function openClient(port: number, text: string) {
  const client = { text: '', socket: connect(port, '127.0.0.1') };
  client.socket
    .on('error', () => {})
    .on('data', (chunk) => {
      client.text += chunk;
    });
  client.socket.write(text);
  onTestFinished(() => void client.socket.destroy());
  return client;
}

const head = (line: string, more = '') => `${line}\r\nHost: web.localhost\r\n${more}\r\n`;
const get = head('GET / HTTP/1.1', 'Connection: close\r\n');
const ok = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const switching = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n';

it.each([
  ['no body', '', ''],
  ['a body', 'body', ''],
  ['a body that ends after the 101', 'bo', 'dy'],
])('upgrades a POST with %s', async (_, first, rest) => {
  const { port, upstream } = await proxyFor(`${switching}hello`);
  const more = `Connection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: ${(first + rest).length}\r\n`;
  const client = openClient(port, head('POST / HTTP/1.1', more) + first);
  await eventually(() => expect(upstream.text).toContain('Upgrade: tcp'));
  client.socket.write(`${rest}early `);
  await eventually(() => expect(client.text).toBe(`${switching}hello`));
  client.socket.write('late');
  await eventually(() =>
    expect(upstream.text.split('\r\n\r\n')[1]).toBe(`${first}${rest}early late`),
  );
});

it('forwards the head of a chunked request before its first chunk', async () => {
  const { port } = await proxyFor(ok);
  const client = openClient(port, head('POST / HTTP/1.1', 'Transfer-Encoding: chunked\r\n'));
  await eventually(() => expect(client.text).toMatch(/ok$/));
});

it('keeps transfer codings, and responds 502 to a client that cannot receive them', async () => {
  const answer = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n1\r\nz\r\n0\r\n\r\n';
  const { port } = await proxyFor(answer);
  expect(await sendRaw(port, head('GET / HTTP/1.0'))).toMatch(/^HTTP\/1.1 502 /);
  expect(await sendRaw(port, get)).toMatch(
    /Encoding: gzip, chunked\r\n.*\r\n1\r\nz\r\n0\r\n\r\n$/s,
  );
});

it('responds to a client that has closed its sending side', async () => {
  const { port, upstream } = await proxyFor(null, { timeouts: { halfCloseMs: 600_000 } });
  const client = openClient(port, head('GET / HTTP/1.1'));
  await once(client.socket.end(), 'finish');
  await eventually(() => expect(upstream.text).not.toBe(''));
  upstream.socket.write(ok);
  await once(client.socket, 'close');
  expect(client.text).toMatch(/^HTTP\/1.1 200 .*ok$/s);
});

it.each([
  ['later', { halfCloseMs: -1, halfClosedIdleMs: 600_000 }],
  ['at once', { halfCloseMs: 600_000, halfClosedIdleMs: 20 }],
])('cancels the request of a client that leaves %s', async (_, timeouts) => {
  const { port, upstream } = await proxyFor(null, { timeouts });
  const client = openClient(port, get);
  await eventually(() => expect(upstream.text).not.toBe(''));
  client.socket.destroy();
  await eventually(() => expect(upstream.socket.destroyed).toBe(true));
});

it('responds 502 to an unsolicited 101', async () => {
  const { port } = await proxyFor(switching);
  expect(await sendRaw(port, get)).toMatch(/^HTTP\/1.1 502 /);
});

it('forwards every 1xx response with its headers, except to HTTP/1.0 clients', async () => {
  const interim =
    'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\nX-A: b\r\n\r\nHTTP/1.1 199 Other\r\n\r\n';
  const { port } = await proxyFor(interim + ok.replace('\r\n', '\r\nConnection: close\r\n'));
  expect(await sendRaw(port, get)).toContain(`${interim}HTTP/1.1 200 OK`);
  expect(await sendRaw(port, head('GET / HTTP/1.0'))).toMatch(/^HTTP\/1.1 200 /);
});

it('forwards the Upgrade header of a 426', async () => {
  const { port } = await proxyFor(
    switching.replace('101', '426').replace('\r\n', '\r\nContent-Length: 0\r\n'),
  );
  expect(await sendRaw(port, get)).toContain('\r\nUpgrade: tcp\r\nConnection: Upgrade, close\r\n');
});

it('appends to Via, and counts down Max-Forwards of OPTIONS', async () => {
  const { port, upstream } = await proxyFor(ok);
  const options = (left: number) => ({
    method: 'OPTIONS',
    headers: { 'Max-Forwards': left, via: '1.0 front', 'x-forwarded-for': '127.0.0.1' },
  });
  expect((await sendRequest(port, 'web.localhost', options(0))).status).toBe(200);
  expect(upstream.text).toBe('');
  await sendRequest(port, 'web.localhost', options(3));
  expect(upstream.text).toContain('\r\nMax-Forwards: 2\r\n');
  expect(upstream.text).toContain('\r\nVia: 1.0 front, 1.1 doozer-gateway\r\n');
});

it('cancels the request of a client that leaves while it waits for an instance', async () => {
  const timeouts = { halfCloseMs: -1, halfClosedIdleMs: 600_000, waitMs: 600_000 };
  const { directory, port, proxy } = await startProxy({ timeouts });
  directory.serve('web', []);
  const client = openClient(port, `${head('POST / HTTP/1.1', 'Content-Length: 1\r\n')}x`);
  await eventually(() => expect(proxy.stats().waitingRequestCount).toBe(1));
  client.socket.destroy();
  await eventually(() => expect(proxy.stats()).toMatchObject({ open: 0, waitingRequestCount: 0 }));
});

it('does not forward the obsolete transfer coding "identity"', async () => {
  const { port, upstream } = await proxyFor(null);
  const received = sendRaw(port, get);
  await eventually(() => expect(upstream.text).not.toBe(''));
  upstream.socket.end('HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\n\r\nok');
  expect(await received).toMatch(/\r\nTransfer-Encoding: chunked\r\n.*\r\nok\r\n/s);
});
