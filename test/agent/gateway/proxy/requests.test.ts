import { Agent } from 'node:http';
import { expect, it, vi } from 'vitest';
import { trustedProxyTest } from '../../../../src/agent/gateway/proxy/trust.ts';
import { limits } from '../../../../src/base/index.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRaw, sendRequest, startProxy } from './support/proxied.ts';

/** Starts a proxy in front of one instance that echoes each request. */
async function withEcho() {
  const seen: string[] = [];
  const { port: own } = await instance((request, response) => {
    seen.push(`${request.method} ${request.url}`);
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { headers, method, trailers, url } = request;
      const body = Buffer.concat(chunks).toString();
      response.end(JSON.stringify({ method, url, headers, body, trailers }));
    });
  });
  const it = await startProxy();
  it.directory.serve('web', [own]);
  it.directory.routes('-', { '/': 'web' });
  return { ...it, seen };
}

const post = 'POST / HTTP/1.1\r\nHost: x\r\n';
const chunked = `${post}Transfer-Encoding: chunked\r\n`;

it.each([
  ['two Content-Length headers', `${post}Content-Length: 1\r\nContent-Length: 1\r\n\r\nx`],
  ['a list in Content-Length', `${post}Content-Length: 1, 1\r\n\r\nx`],
  ['a signed Content-Length', `${post}Content-Length: +1\r\n\r\nx`],
  ['Transfer-Encoding followed by Content-Length', `${chunked}Content-Length: 1\r\n\r\n0\r\n\r\n`],
  [
    'Content-Length followed by Transfer-Encoding',
    `${post}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`,
  ],
  ['a folded header', `${post}X-A: b\r\n c\r\n\r\n`],
  ['a folded Content-Length', `${post}Content-Length:\r\n 1\r\n\r\nx`],
  ['a bare CR', `${post}X-A: b\rX-B: c\r\n\r\n`],
  ['a bare LF', `${post}X-A: b\nX-B: c\r\n\r\n`],
  ['LF-only line endings', 'GET / HTTP/1.1\nHost: x\n\n'],
  [
    'a coding list that does not end in chunked',
    `${post}Transfer-Encoding: chunked, gzip\r\n\r\n0\r\n\r\n`,
  ],
  ['another coding before chunked', `${post}Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n`],
  ['chunked encoding applied twice', `${chunked}Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n`],
  ['chunked encoding in HTTP/1.0', chunked.replace('1.1', '1.0').concat('\r\n0\r\n\r\n')],
  ['a space before the colon', `${post}Content-Length : 1\r\n\r\nx`],
  ['two Host headers', `${post}Host: y\r\n\r\n`],
  ['a missing Host header', 'GET / HTTP/1.1\r\n\r\n'],
  ['an invalid host', 'GET / HTTP/1.1\r\nHost: a/b@c\r\n\r\n'],
  ['a fragment', 'GET /a#b HTTP/1.1\r\nHost: x\r\n\r\n'],
  ['a path with a dot segment', 'GET /a/%2e%2E/b HTTP/1.1\r\nHost: x\r\n\r\n'],
])('rejects %s', async (_, text) => {
  const { port, seen } = await withEcho();
  expect(await sendRaw(port, text)).toMatch(/^HTTP\/1.1 400 Bad Request\r\n.*\r\n\r\n[^\r\n]+\n$/s);
  expect(seen).toEqual([]);
});

it.each([
  [
    'oversized headers',
    `GET / HTTP/1.1\r\nHost: x\r\nX-A: ${'x'.repeat(limits.proxyHeadBytesMax)}\r\n\r\n`,
    431,
  ],
  ['CONNECT', 'CONNECT x:80 HTTP/1.1\r\nHost: x\r\n\r\n', 405],
  ['TRACE', 'TRACE / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n', 405],
  ['an unknown method', 'FOO / HTTP/1.1\r\nHost: x\r\n\r\n', 501],
  ['HTTP/0.9', 'GET /\r\n\r\n', 505],
])('rejects %s', async (_, text, status) => {
  const { port, seen } = await withEcho();
  expect(await sendRaw(port, text)).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
  expect(seen).toEqual([]);
});

it('responds 408 when the headers arrive too slowly', async () => {
  const { port } = await startProxy({ timeouts: { headMs: 50 } });
  expect(await sendRaw(port, 'GET / HTTP/1.1\r\nHost: x')).toMatch(/^HTTP\/1.1 408 /);
});

it('rejects HTTP/2 with a GOAWAY frame', async () => {
  const { port } = await withEcho();
  const response = await sendRaw(port, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0');
  expect(response).toContain('HTTP/2 and gRPC are not supported');
  expect(response.charCodeAt(12)).toBe(7);
});

it.each([
  [
    'an absolute-form target',
    'GET http://a.example:80/x?y HTTP/1.1\r\nHost: b.example\r\n',
    '/x?y',
    'a.example:80',
  ],
  [
    'an upper-case host with a port',
    'GET /x HTTP/1.1\r\nHost: WEB.localhost:8080\r\n',
    '/x',
    'WEB.localhost:8080',
  ],
  ['HTTP/1.0 without a host', 'GET /x HTTP/1.0\r\n', '/x', expect.stringMatching(/^127.0.0.1:/)],
  ['an asterisk-form target', 'OPTIONS * HTTP/1.1\r\nHost: x\r\n', '*', 'x'],
  [
    'a request that offers an HTTP/2 upgrade',
    'POST /x HTTP/1.1\r\nHost: x\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\nContent-Length: 4\r\n',
    '/x',
    'x',
  ],
])('accepts %s', async (_, head, url, host) => {
  const { port } = await withEcho();
  const connection = head.includes('h2c') ? 'Upgrade, HTTP2-Settings' : 'close';
  const body = head.includes('Length') ? 'body' : '';
  const response = await sendRaw(port, `${head}Connection: ${connection}\r\n\r\n${body}`);
  expect(response).toContain('200 OK');
  const got = JSON.parse(response.slice(response.indexOf('{'), response.lastIndexOf('}') + 1));
  expect(got).toMatchObject({ url, headers: { host }, body });
});

it('accepts headers just under the size limit', async () => {
  const { port } = await withEcho();
  const long = 'x'.repeat(limits.proxyHeadBytesMax - 200);
  const { body } = await sendRequest(port, 'x', { headers: { 'x-long': long } });
  expect(JSON.parse(body).headers['x-long']).toBe(long);
});

it('keeps client connections open when a route changes', async () => {
  const { directory, port } = await startProxy();
  let finish = () => {};
  const { port: old } = await instance((_, response) => {
    finish = () => response.end('old');
  });
  const { port: fresh } = await instance((_, response) => response.end('new'));
  directory.serve('old', [old]);
  directory.serve('new', [fresh]);
  directory.routes('shop.example', { '/': 'old' });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const opened = vi.spyOn(agent, 'createConnection');
  const initialFinish = finish;
  const answer = sendRequest(port, 'shop.example', { agent });
  await eventually(() => expect(finish).not.toBe(initialFinish));
  directory.routes('shop.example', { '/': 'new' });
  finish();
  expect((await answer).body).toBe('old');
  expect((await sendRequest(port, 'shop.example', { agent })).body).toBe('new');
  expect(opened).toHaveBeenCalledTimes(1);
  agent.destroy();
});

it('sets the forwarding headers and discards those from the client', async () => {
  const { port } = await withEcho();
  const headers = {
    'x-forwarded-for': '6.6.6.6',
    'x-forwarded-proto': 'https',
    'x-real-ip': '6.6.6.6',
    // Many programs would treat this as x-forwarded-for.
    x_forwarded_for: '6.6.6.6',
    proxy: 'http://6.6.6.6',
    forwarded: 'for=6.6.6.6',
    connection: 'close, X-Forwarded-For, Host, X-Own',
    'x-own': 'of this connection',
    'x-kept': 'é'.toString(),
  };
  const { body } = await sendRequest(port, 'shop.example', { headers });
  expect(JSON.parse(body).headers).toEqual({
    host: 'shop.example',
    'x-kept': 'é',
    'x-forwarded-for': '127.0.0.1',
    'x-forwarded-proto': 'http',
    'x-forwarded-host': 'shop.example',
    'x-forwarded-port': '80',
    via: '1.1 doozer-gateway',
    'cdn-loop': 'doozer-gateway',
    connection: 'keep-alive',
  });
  const offer = { upgrade: 'h2c', connection: 'Upgrade, X-Own', 'x-own': 'of this connection' };
  const { body: offered } = await sendRequest(port, 'shop.example', { headers: offer });
  expect(JSON.parse(offered).headers).not.toHaveProperty('x-own');
});

it('trusts forwarding headers only from configured proxies', async () => {
  const { directory, port } = await startProxy({
    isTrustedProxy: trustedProxyTest(['10.0.0.0/8', '127.0.0.1']),
  });
  const { port: own } = await instance(({ headers }, response) => {
    response.end([headers['x-forwarded-for'], headers['x-forwarded-proto']].join());
  });
  directory.serve('web', [own]);
  directory.routes('shop.example', { '/': 'web' });
  const headers = { 'x-forwarded-for': '6.6.6.6', 'x-forwarded-proto': 'https' };
  expect((await sendRequest(port, 'shop.example', { headers })).body).toBe(
    '6.6.6.6, 127.0.0.1,https',
  );
  const isTrusted = trustedProxyTest(['10.0.0.0/8', 'fd00::/8']);
  expect(['10.9.9.9', 'fd00::1', '11.0.0.1', '::1', ''].map(isTrusted)).toEqual([
    ...[true, true, false, false, false],
  ]);
  for (const text of ['10.0.0.0/33', 'proxy', '10.0.0.0/', '']) {
    expect(() => trustedProxyTest([text])).toThrow('expected an IP address or a network');
  }
});

it('detects a forwarding loop', async () => {
  const { directory, port } = await startProxy();
  directory.serve('web', [port]);
  const { body, status } = await sendRequest(port, 'web.localhost');
  expect([status, body]).toEqual([508, expect.stringContaining('Is a gateway registered')]);
});

it('holds requests until the service table has been loaded', async () => {
  const { directory, port, proxy } = await startProxy();
  directory.isLoaded = false;
  const { port: own } = await instance((_, response) => response.end('known'));
  const answer = sendRequest(port, 'web.localhost');
  await eventually(() => expect(proxy.stats().waitingRequestCount).toBe(1));
  directory.isLoaded = true;
  directory.serve('web', [own]);
  expect((await answer).body).toBe('known');
});
