// A NAT may drop a connection without telling either end.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createSecureServer } from 'node:http2';
import { createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { createSender } from '../../../src/io/object-store/connection.ts';
import { pemFile } from '../../support/certificates.ts';
import { forwardProxy, listen, tlsFront } from './support/network.ts';

const plain = { method: 'GET', headers: {}, signal: new AbortController().signal };

describe.each(['directly', 'through a proxy'])(
  'to a server with HTTP/2 that is reached %s',
  (route) => {
    async function connect(respond) {
      const files = { cert: readFileSync(pemFile('node')), key: readFileSync(pemFile('node-key')) };
      const server = createSecureServer({ ...files, allowHTTP1: true }, respond);
      const url = `https://127.0.0.1:${await listen(server)}`;
      const proxy = route === 'directly' ? '' : (await forwardProxy()).address;
      const send = await createSender({ AWS_CA_BUNDLE: pemFile('ca'), HTTPS_PROXY: proxy }, {});
      const get = async (more = {}) => text((await send(new URL(url), { ...plain, ...more })).body);
      return { server, get };
    }

    test('a retry uses a new connection', async () => {
      const timeout = new AbortController();
      let droppedPort = '';
      const { get } = await connect((request, response) => {
        const port = String(request.socket.remotePort);
        if (request.headers['x-lost'] === undefined) return response.end(port);
        droppedPort = port;
        timeout.abort();
      });
      await get();
      await expect(get({ headers: { 'x-lost': '1' }, signal: timeout.signal })).rejects.toThrow();
      expect(await get()).not.toBe(droppedPort);
    });

    test('an idle connection is closed, whatever the server offers @slow', async () => {
      let closed: Promise<unknown>;
      const { server, get } = await connect((request, response) => {
        closed = once(request.socket, 'close');
        response.writeHead(200, { connection: 'keep-alive', 'keep-alive': 'timeout=600' }).end();
      });
      Object.assign(server, { keepAliveTimeout: 0 });
      await get();
      await closed;
    });
  },
);

test('an abort ends a request whose proxy does not respond', async () => {
  const timeout = new AbortController();
  const port = await listen(createServer(() => timeout.abort(new Error('no progress'))));
  const send = await createSender({ HTTPS_PROXY: `127.0.0.1:${port}` }, {});
  const sent = send(new URL('https://127.0.0.1:1'), { ...plain, signal: timeout.signal });
  await expect(sent).rejects.toMatchObject({ cause: { message: 'no progress' } });
});

test('an upload ends when the server has refused it', async () => {
  const server = createServer((socket) => {
    socket.on('error', () => {}).write('HTTP/1.1 403 No\r\ncontent-length: 2\r\n\r\nno');
  });
  const url = new URL(`http://127.0.0.1:${await listen(server)}`);
  const accepted = once(server, 'connection');
  const send = await createSender({}, {});
  const body = Array(1024).fill(new Uint8Array(2 ** 16));
  const headers = { 'content-length': String(2 ** 26) };
  const response = await send(url, { ...plain, method: 'PUT', headers, body });
  expect([response.status, await text(response.body)]).toEqual([403, 'no']);
  const [socket] = await accepted;
  await new Promise((closed) => socket.on('close', closed).resume());
  expect(socket.bytesRead).toBeLessThan(2 ** 26);
});

test.each([
  ['refused', 503, { status: 503 }],
  ['silent', 200, { status: null }],
])('a %s tunnel is closed', async (_, status, failure) => {
  const timeout = new AbortController();
  const proxy = createServer((socket) => {
    socket.once('data', () => {
      socket.write(`HTTP/1.1 ${status} Text\r\n\r\n`);
      socket.once('data', () => timeout.abort());
    });
  });
  const closed = once(proxy, 'connection').then(([socket]) => once(socket, 'close'));
  const send = await createSender({ HTTPS_PROXY: `127.0.0.1:${await listen(proxy)}` }, {});
  const sent = send(new URL('https://127.0.0.1:1'), { ...plain, signal: timeout.signal });
  await expect(sent).rejects.toMatchObject(failure);
  await closed;
});

test.each(['http', 'https'])(
  'a proxy with TLS, a private CA and a bare % in its password carries %s',
  async (scheme) => {
    const server = createHttpServer((request, response) => response.end(request.headers.host));
    const origin = `http://s3.test:${await listen(server)}`;
    const url = new URL(scheme === 'http' ? origin : `https://127.0.0.1:${await tlsFront(origin)}`);
    const { address } = await forwardProxy('me:100%');
    const proxy = `https://me:100%@127.0.0.1:${await tlsFront(`http://${address}`)}`;
    const env = { AWS_CA_BUNDLE: pemFile('ca'), HTTP_PROXY: proxy, HTTPS_PROXY: proxy };
    const send = await createSender(env, {});
    expect(await text((await send(url, plain)).body)).toBe(url.host);
  },
);

test('a tunnel does not reach a server whose certificate is for another name', async () => {
  const server = createHttpServer((_, response) => response.end());
  const port = await tlsFront(`http://127.0.0.1:${await listen(server)}`);
  const env = { AWS_CA_BUNDLE: pemFile('ca'), HTTPS_PROXY: (await forwardProxy()).address };
  const send = await createSender(env, {});
  await expect(send(new URL(`https://other.test:${port}`), plain)).rejects.toMatchObject({
    cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' },
  });
});
