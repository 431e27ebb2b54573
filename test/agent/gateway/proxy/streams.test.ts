import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { expect, it, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { eventually } from '../../../support/until.ts';
import {
  closedPort,
  instance,
  rawInstance,
  sendRaw,
  sendRequest,
  startProxy,
} from './support/proxied.ts';

async function proxyFor(answer: Parameters<typeof instance>[0]) {
  const it = await startProxy();
  const started = await instance(answer);
  it.directory.serve('web', [started.port]);
  return { ...it, ...started, port: it.port };
}

const headers = { host: 'web.localhost' };
const host = '127.0.0.1';

it('forwards a streamed response without buffering', async () => {
  let sendChunk = (_: string) => {};
  const { port } = await proxyFor((_, response) => {
    const name = Buffer.from('日').toString('latin1');
    response.writeHead(200, { 'content-type': 'text/event-stream', 'x-name': name });
    response.write('', 'latin1');
    sendChunk = (text) => response.write(text);
  });
  const sent = request({ port, host, headers }).end();
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  expect(Buffer.from(String(answer.headers['x-name']), 'latin1').toString()).toBe('日');
  for (const event of ['data: 1\n\n', 'data: 2\n\n']) {
    sendChunk(event);
    expect(String((await once(answer, 'data'))[0])).toBe(event);
  }
  sent.destroy();
});

it('streams in both directions at once', async () => {
  const { port } = await proxyFor((asked, response) => {
    asked.on('data', (chunk) => response.write(chunk));
    asked.on('end', () => response.end('bye'));
  });
  const sent = request({ port, host, headers, method: 'POST' });
  sent.write('one');
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  expect(String((await once(answer, 'data'))[0])).toBe('one');
  sent.end('two');
  let rest = '';
  for await (const chunk of answer) rest += chunk;
  expect(rest).toBe('twobye');
});

/** Waits until `read` stops changing while other requests are served. */
async function settled(port: number, read: () => number): Promise<number> {
  const agent = new Agent({ keepAlive: true });
  let last = -1;
  while (read() !== last) {
    last = read();
    for (let i = 0; i < 20; i++)
      await sendRequest(port, 'web.localhost', { agent, path: '/other' });
  }
  agent.destroy();
  return last;
}

const chunk = Buffer.alloc(64 * 1024);
const chunks = 1000;

it('applies backpressure when the client does not read', async () => {
  let sent = 0;
  const { port } = await proxyFor(async ({ url }, response) => {
    for (let i = 0; url === '/large' && i < chunks; i++) {
      sent += chunk.length;
      if (!response.write(chunk)) await once(response, 'drain');
    }
    response.end();
  });
  const client = connect(port, host);
  client.write('GET /large HTTP/1.1\r\nHost: web.localhost\r\n\r\n');
  client.pause();
  await eventually(() => expect(sent).toBeGreaterThan(0));
  expect(await settled(port, () => sent)).toBeLessThan(24 * 1024 * 1024);
  client.destroy();
});

it('applies backpressure when the service does not read the body', async () => {
  const { port } = await proxyFor((asked, response) => {
    if (asked.url === '/large') asked.pause();
    else response.end();
  });
  let taken = 0;
  const sent = request({ port, host, headers, method: 'POST', path: '/large' });
  sent.on('error', () => {});
  void (async () => {
    for (let i = 0; i < chunks && !sent.destroyed; i++) {
      taken += chunk.length;
      if (!sent.write(chunk)) await once(sent, 'drain');
    }
  })().catch(() => {});
  await eventually(() => expect(taken).toBeGreaterThan(0));
  expect(await settled(port, () => taken)).toBeLessThan(24 * 1024 * 1024);
  sent.destroy();
});

it('forwards the rest of a request after an early response', async () => {
  const { directory, port } = await startProxy();
  let taken = 0;
  let resume = () => {};
  const own = await rawInstance((socket) => {
    socket.on('data', (part: Buffer) => {
      if (taken === 0) {
        socket.write('HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nearly');
        socket.pause();
        resume = () => socket.resume();
      }
      taken += part.length;
    });
  });
  directory.serve('web', [own]);
  const body = Buffer.alloc(16 * 1024 * 1024);
  const agent = new Agent({ keepAlive: true });
  const answer = await sendRequest(port, 'web.localhost', { method: 'POST', body, agent });
  expect(answer.body).toBe('early');
  resume();
  await eventually(() => expect(taken).toBeGreaterThan(body.length));
  agent.destroy();
});

it('limits how long it reads a request after an early response', async () => {
  const { directory, port } = await startProxy({ timeouts: { restMs: 30 } });
  const { port: own } = await instance((_, response) => response.writeHead(413).end('no'));
  directory.serve('web', [own]);
  const head = 'POST / HTTP/1.1\r\nHost: web.localhost\r\nContent-Length: 9\r\n\r\npart';
  expect(await sendRaw(port, head)).toContain('413');
  expect(await sendRaw(port, head.replace('web.localhost', 'nowhere'))).toContain('404');
});

it('closes stalled clients, but waits for a slow service', async () => {
  const timeouts = { stalledMs: 40 };
  const { directory, port } = await startProxy({ timeouts });
  let finish = () => {};
  const { port: own } = await instance(({ method }, response) => {
    if (method === 'GET') finish = () => response.end('late');
  });
  directory.serve('web', [own]);
  const initialFinish = finish;
  // On a busy machine, this client too can take longer than the timeout to send its request.
  const send = () =>
    sendRequest(port, 'web.localhost').catch((error) =>
      finish === initialFinish ? send() : Promise.reject(error),
    );
  const answer = send();
  await eventually(() => expect(finish).not.toBe(initialFinish));
  const part = 'POST / HTTP/1.1\r\nHost: web.localhost\r\nContent-Length: 3\r\n\r\na';
  // Both connections time out, although the service has had its request for longer.
  expect(await sendRaw(port, part)).toBe('');
  expect(await sendRaw(port, '')).toBe('');
  finish();
  expect((await answer).body).toBe('late');
});

it('accepts a request that arrives byte by byte', async () => {
  const { port } = await proxyFor(async (asked, response) => {
    let got = '';
    for await (const part of asked) got += part;
    response.end(got);
  });
  const client = connect({ port, host, noDelay: true });
  const text =
    'POST / HTTP/1.1\r\nHost: web.localhost\r\nConnection: close\r\nContent-Length: 3\r\n\r\nabc';
  let received = '';
  client.on('data', (data) => {
    received += data;
  });
  for (const char of text) {
    client.write(char);
    await new Promise(setImmediate);
  }
  await once(client, 'close');
  expect(received).toMatch(/^HTTP\/1.1 200 OK\r\n.*abc/s);
});

it('forwards trailers in both directions, except forbidden ones', async () => {
  const { port } = await proxyFor((asked, response) => {
    asked.resume();
    asked.on('end', () => {
      response.writeHead(200, { trailer: 'X-Sum' });
      response.write(JSON.stringify(asked.trailers));
      response.addTrailers({ 'X-Sum': '7', Host: 'evil' });
      response.end();
    });
  });
  const sent = request({ port, host, headers: { ...headers, trailer: 'X-Sum' }, method: 'POST' });
  sent.write('body');
  sent.addTrailers({ 'X-Sum': '4', 'X-Forwarded-For': '6.6.6.6' });
  sent.end();
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  expect(answer.headers.trailer).toBe('X-Sum');
  let got = '';
  for await (const part of answer) got += part;
  expect(got).toBe('{"x-sum":"4"}');
  expect(answer.trailers).toEqual({ 'x-sum': '7' });
});

it.each([
  ['accepts the body', 200, 'abc'],
  ['rejects the body', 413, ''],
])('forwards Expect: 100-continue to a service that %s', async (_, status, body) => {
  const { port, server } = await proxyFor((asked, response) => asked.pipe(response));
  server.on('checkContinue', (asked, response) => {
    if (status === 413) return void response.writeHead(413).end();
    response.writeContinue();
    asked.pipe(response);
  });
  const more = { expect: '100-continue', 'content-length': 3 };
  const sent = request({ port, host, headers: { ...headers, ...more }, method: 'POST' });
  sent.on('continue', () => sent.end('abc'));
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  let got = '';
  for await (const part of answer) got += part;
  expect([answer.statusCode, got]).toEqual([status, body]);
  sent.destroy();
});

it('reuses the connection after responses without a body', async () => {
  const { port } = await proxyFor(({ url = '' }, response) => {
    const status = Number(url.slice(1));
    response.writeHead(status, status === 200 ? { 'content-length': 5 } : { etag: '"1"' }).end();
  });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const opened = vi.spyOn(agent, 'createConnection');
  const asked = { agent, method: 'HEAD' };
  const head = await sendRequest(port, 'web.localhost', { ...asked, path: '/200' });
  expect([head.status, head.headers['content-length'], head.body]).toEqual([200, '5', '']);
  for (const status of [204, 304]) {
    const {
      body,
      headers: got,
      status: its,
    } = await sendRequest(port, 'web.localhost', {
      agent,
      path: `/${status}`,
    });
    expect([its, got.etag, got['transfer-encoding'], body]).toEqual([status, '"1"', undefined, '']);
  }
  expect(opened).toHaveBeenCalledTimes(1);
  agent.destroy();
});

it('serves pipelined requests one at a time, in order', async () => {
  let open = 0;
  const { port } = await proxyFor(({ url }, response) => {
    expect(++open).toBe(1);
    setImmediate(() => {
      open--;
      response.end(`<${url}>`);
    });
  });
  const one = (path: string, last = '') =>
    `GET ${path} HTTP/1.1\r\nHost: web.localhost\r\n${last}\r\n`;
  const received = await sendRaw(port, one('/1') + one('/2') + one('/3', 'Connection: close\r\n'));
  expect(received.match(/<[^>]*>/g)).toEqual(['</1>', '</2>', '</3>']);
});

it('honours HTTP/1.0 keep-alive when the length is known', async () => {
  const { port } = await proxyFor((_, response) => response.end('known'));
  const one = (more: string) => `GET / HTTP/1.0\r\nHost: web.localhost\r\n${more}\r\n`;
  const received = await sendRaw(port, one('Connection: keep-alive\r\n') + one(''));
  expect(received.match(/known/g)).toHaveLength(2);
});

it('proxies a WebSocket to a reachable instance', async () => {
  const { directory, port, server } = await proxyFor((_, response) =>
    response.writeHead(404).end(),
  );
  const sockets = new WebSocketServer({ server, path: '/live' });
  sockets.on('connection', (socket, { headers: { host: asked } }) => {
    socket.send(asked ?? '');
    socket.on('message', (data, isBinary) => socket.send(data, { binary: isBinary }));
  });
  directory.add('web', await closedPort());
  for (let i = 0; i < 4; i++) {
    const client = new WebSocket(`ws://${host}:${port}/live`, { headers });
    const got: string[] = [];
    client.on('message', (data) => got.push(String(data)));
    await once(client, 'open');
    client.send('hello');
    await eventually(() => expect(got).toEqual(['web.localhost', 'hello']));
    if (i % 2 === 0) client.close(1000);
    else for (const socket of sockets.clients) socket.close(1000);
    expect((await once(client, 'close'))[0]).toBe(1000);
  }
  for (const cut of ['client', 'instance']) {
    const client = new WebSocket(`ws://${host}:${port}/live`, { headers });
    await once(client, 'open');
    const [other] = sockets.clients;
    if (other === undefined) throw new Error('the instance has no connection');
    const [goes, stays] = cut === 'client' ? [client, other] : [other, client];
    goes.terminate();
    await once(stays, 'close');
  }
  const refused = new WebSocket(`ws://${host}:${port}/other`, { headers });
  expect(String(await once(refused, 'open').catch((error) => error))).toContain('400');
  sockets.close();
});

it('finishes open requests on stop, and refuses new ones', async () => {
  let finish = () => {};
  const { port, proxy } = await proxyFor((_, response) => {
    response.write('one, ');
    finish = () => response.end('two');
  });
  const agent = new Agent({ keepAlive: true });
  const answer = sendRequest(port, 'web.localhost', { agent });
  const initialFinish = finish;
  await eventually(() => expect(finish).not.toBe(initialFinish));
  const stopped = proxy.stop();
  await expect(sendRequest(port, 'web.localhost')).rejects.toThrow('ECONNREFUSED');
  finish();
  expect((await answer).body).toBe('one, two');
  await stopped;
  agent.destroy();
});
