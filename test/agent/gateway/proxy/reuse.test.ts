import { createHash, randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { eventually } from '../../../support/until.ts';
import { instance, rawInstance, sendRequest, startProxy } from './support/proxied.ts';

const reply = (body: string) => `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;

/** Calls `each` with the path of every request and its number on the connection. */
async function proxyFor(each: (socket: Socket, path: string, nth: number) => void) {
  const { directory, port } = await startProxy({ timeouts: { recentMs: 600_000 } });
  const sockets: Socket[] = [];
  const own = await rawInstance((socket) => {
    let nth = 0;
    sockets.push(socket);
    socket.on('data', (chunk) => {
      const path = /^[A-Z]+ (\S+) HTTP/.exec(String(chunk))?.[1];
      if (path !== undefined) each(socket, path, ++nth);
    });
  });
  directory.serve('web', [own]);
  return { sockets, send: (options) => sendRequest(port, 'web.localhost', options) };
}

it('never repeats a POST that fails on a reused connection, and then stops reusing', async () => {
  const seen: string[] = [];
  const { send } = await proxyFor((socket, path, nth) => {
    seen.push(path);
    if (nth === 1) socket.write(reply('ok'));
    else socket.resetAndDestroy();
  });
  const paths = ['/1', '/2', '/3', '/4', '/5'];
  const statuses: number[] = [];
  for (const path of paths) statuses.push((await send({ method: 'POST', path })).status);
  expect(statuses).toEqual([200, 502, 200, 200, 200]);
  expect(seen).toEqual(paths);
});

it('discards a surplus response together with its connection', async () => {
  const { send, sockets } = await proxyFor((socket, path) =>
    socket.write(reply(path) + reply('no')),
  );
  for (const path of ['/1', '/2']) expect((await send({ path })).body).toBe(path);
  expect(sockets).toHaveLength(2);
});

it('closes an idle connection that receives a response', async () => {
  const { send, sockets } = await proxyFor((socket, path) => socket.write(reply(path)));
  await send({});
  sockets[0].write(reply('no'));
  await eventually(() => expect(sockets[0].destroyed).toBe(true));
  expect((await send({ path: '/2' })).body).toBe('/2');
});

it.each([
  ['HEAD', { method: 'HEAD' }],
  ['a GET with a body', { body: 'x', headers: { 'content-length': 1 } }],
  ['a declined upgrade', { headers: { connection: 'upgrade', upgrade: 'tcp' } }],
])('does not reuse the connection after %s', async (_, options) => {
  const { send, sockets } = await proxyFor((socket) => socket.write(reply('')));
  await send(options);
  await send({});
  expect(sockets).toHaveLength(2);
});

it('keeps concurrent large responses apart @slow', async () => {
  const { directory, port } = await startProxy();
  const hash = (text: string) => createHash('sha1').update(text).digest('hex');
  const { port: own } = await instance((_, response) => {
    const body = randomBytes(1_500_000).toString('hex');
    response.setHeader('x-hash', hash(body)).end(body);
  });
  directory.serve('web', [own]);
  const all = Array.from({ length: 6 }, () => sendRequest(port, 'web.localhost'));
  for (const { body, headers } of await Promise.all(all))
    expect(hash(body)).toBe(headers['x-hash']);
});

it('does not let an unread body become the start of the next request', async () => {
  const { directory, port } = await startProxy();
  // Like Python's http.server, this instance leaves a body that its handler ignores in the input.
  const own = await rawInstance((socket) => {
    let input = '';
    socket.on('data', (chunk) => {
      const [head, rest] = (input + chunk).split('\r\n\r\n');
      input = rest ?? head;
      if (rest !== undefined) socket.write(reply(head.split(' ')[0]).replace('200', '401'));
    });
  });
  directory.serve('web', [own]);
  await sendRequest(port, 'web.localhost', { method: 'POST', body: 'secret' });
  expect((await sendRequest(port, 'web.localhost')).body).toBe('GET');
});
