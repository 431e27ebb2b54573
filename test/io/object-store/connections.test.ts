// A NAT may drop a connection without telling either end.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { describe, expect, test } from 'vitest';
import { createFetch } from '../../../src/io/object-store/connection.ts';
import { pemFile } from '../../support/certificates.ts';
import { forwardProxy, listen } from './support/network.ts';

describe.each(['directly', 'through a proxy'])(
  'to a server with HTTP/2 that is reached %s',
  (route) => {
    async function connect(respond) {
      const files = { cert: readFileSync(pemFile('node')), key: readFileSync(pemFile('node-key')) };
      const server = createSecureServer({ ...files, allowHTTP1: true }, respond);
      const url = `https://127.0.0.1:${await listen(server)}`;
      const proxy = route === 'directly' ? '' : (await forwardProxy()).address;
      const send = await createFetch({ AWS_CA_BUNDLE: pemFile('ca'), HTTPS_PROXY: proxy }, {});
      return { server, get: async (init = {}) => (await send(url, init)).text() };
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
