// Which clients may reuse a connection to an instance after it has carried a request body.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import type { Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

const timeouts = { recentMs: 600_000 };
const post = { method: 'POST', body: 'password=hunter2' };

/** Returns an agent that sends all its requests over one connection. */
function createClient(): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  return agent;
}

/** `send` resolves with the number of the connection over which the instance got the request. */
async function startNumbering(routeOptions = {}, deps = {}) {
  const { directory, port } = await startProxy({ timeouts, ...deps });
  const sockets: Socket[] = [];
  const own = await instance((request, response) => {
    request.resume().on('end', () => response.end(String(sockets.indexOf(request.socket))));
  });
  own.server.keepAliveTimeout = 600_000;
  own.server.on('connection', (socket) => sockets.push(socket));
  directory.serve('web', [own.port]);
  directory.routes('shop', { '/': { service: 'web', ...routeOptions } });
  return {
    send: async (options = {}) => Number((await sendRequest(port, 'shop', options)).body),
    countOpen: () => sockets.filter(({ destroyed }) => !destroyed).length,
  };
}

const pythonServer = `
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
class Handler(BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    def do_GET(self):
        self.send_response(200)
        self.send_header('Content-Length', '2')
        self.end_headers()
        self.wfile.write(b'ok')
    do_POST = do_GET
server = ThreadingHTTPServer(('127.0.0.1', 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
`;

it.runIf(hasPrograms('python3'))(
  "shows no visitor a body that Python's http.server has left unread @slow",
  async () => {
    const python = spawn('python3', ['-c', pythonServer], { stdio: ['ignore', 'pipe', 'ignore'] });
    onTestFinished(() => void python.kill());
    const { directory, port } = await startProxy({ timeouts });
    directory.serve('web', [Number(String(await once(python.stdout, 'data')))]);
    const bodies: string[] = [];
    for (let visitor = 0; visitor < 5; visitor++) {
      await sendRequest(port, 'web.localhost', { ...post, agent: createClient() });
      bodies.push((await sendRequest(port, 'web.localhost')).body);
    }
    expect(bodies).toEqual(Array(5).fill('ok'));
  },
);

it.each([
  ['a POST', post],
  ['a chunked POST', { ...post, headers: { 'transfer-encoding': 'chunked' } }],
  ['a PUT', { ...post, method: 'PUT' }],
  ['a DELETE with a body', { method: 'DELETE', body: 'x', headers: { 'content-length': 1 } }],
])('reserves the connection for the same client after %s', async (_, options) => {
  const { send } = await startNumbering();
  const agent = createClient();
  expect(await send({ ...options, agent })).toBe(0);
  expect(await send({ ...options, agent })).toBe(0);
  // A request without a body does not end the reservation.
  expect(await send({ agent })).toBe(0);
  expect(await send()).toBe(1);
});

it('shares a connection until it has carried a body', async () => {
  const { send } = await startNumbering();
  const requests = [{}, { method: 'POST' }, {}, post, {}];
  const numbers: number[] = [];
  for (const options of requests) numbers.push(await send(options));
  expect(numbers).toEqual([0, 0, 0, 0, 1]);
});

it.each([
  ['X-Forwarded-For', { 'x-forwarded-for': '203.0.113.7' }, {}],
  ['Via', { via: '1.1 proxy' }, {}],
  ['a trusted address', {}, { isTrustedProxy: () => true }],
])('closes the connection after a body from a proxy with %s', async (_, headers, deps) => {
  const { send } = await startNumbering({}, deps);
  const agent = createClient();
  expect(await send({ agent, headers })).toBe(0);
  expect(await send({ ...post, agent, headers })).toBe(0);
  expect(await send({ agent, headers })).toBe(1);
});

it('shares the connection on a route with "share", except after a GET with a body', async () => {
  const { send } = await startNumbering({ share: true });
  expect(await send(post)).toBe(0);
  expect(await send({ ...post, headers: { via: '1.1 proxy' } })).toBe(0);
  expect(await send({ body: 'x', headers: { 'content-length': 1 } })).toBe(0);
  expect(await send()).toBe(1);
});

it('lets clients that keep sending bodies retain their connections', async () => {
  const { send } = await startNumbering();
  const agents = [createClient(), createClient(), createClient()];
  const sendRound = async () => {
    const numbers: number[] = [];
    for (const agent of agents) numbers.push(await send({ ...post, agent }));
    return numbers;
  };
  await sendRound();
  expect(await sendRound()).toEqual(await sendRound());
});

it('limits the connections that such clients retain', async () => {
  const { countOpen, send } = await startNumbering();
  for (let i = 0; i < limits.proxyBoundIdleMax + 10; i++) {
    const agent = createClient();
    for (const _ of [1, 2]) await send({ ...post, agent });
  }
  await eventually(() => expect(countOpen()).toBe(limits.proxyBoundIdleMax + 1));
});

it('holds one connection for successive clients that send one body each', async () => {
  const { countOpen, send } = await startNumbering();
  for (let i = 0; i < 10; i++) expect(await send({ ...post, agent: createClient() })).toBe(i);
  await eventually(() => expect(countOpen()).toBe(1));
});
