import { once } from 'node:events';
import { Agent } from 'node:http';
import { connect, type Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import type { ProxyTimeouts } from '../../../../src/agent/gateway/proxy/times.ts';
import { limits } from '../../../../src/base/index.ts';
import { eventually } from '../../../support/until.ts';
import {
  closedPort,
  instance,
  rawInstance,
  sendRequest,
  startProxy,
  type TestRequest,
} from './support/proxied.ts';

const ok = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ngood';

const healthyInstance = async () => (await instance((_, response) => response.end('good'))).port;

/** Starts an instance that responds after reading the whole request. */
const readingInstance = async () => {
  const { port } = await instance((request, response) => {
    request.resume().once('end', () => response.end('good'));
  });
  return port;
};

/**
 * Calls `each` for every request, with its number on the connection. Assumes one chunk per request.
 */
const perRequest = (each: (socket: Socket, nth: number, text: string) => void) =>
  rawInstance((socket) => {
    let nth = 0;
    socket.on('data', (chunk: Buffer) => each(socket, ++nth, chunk.toString('latin1')));
  });

const respondingWith = (text: string, then?: (socket: Socket) => void) =>
  perRequest((socket) => {
    socket.write(text, () => then?.(socket));
  });

type Row = readonly [
  what: string,
  instances: readonly (() => Promise<number>)[],
  asked: TestRequest,
  /** A pattern for each response: the status and body, or `broken`. */
  expected: string,
  times?: Partial<ProxyTimeouts>,
];

const cut = (socket: Socket) => socket.destroy();
const reset = (socket: Socket) => socket.resetAndDestroy();
const large = Buffer.alloc(4 * 1024 * 1024);
const shortTimeout = { answerMs: 50 };

it.each<Row>([
  [
    'retries when an instance refuses the connection',
    [closedPort, healthyInstance],
    {},
    '200 good',
  ],
  [
    'retries a POST when an instance refuses the connection',
    [closedPort, healthyInstance],
    { method: 'POST' },
    '200 good',
  ],
  [
    'sends the whole body to the next instance after a refused connection',
    [closedPort, readingInstance],
    { method: 'PUT', body: 'x' },
    '200 good',
  ],
  [
    'responds 504 when an instance accepts but never responds',
    [() => rawInstance(() => {})],
    {},
    '504',
    shortTimeout,
  ],
  [
    'retries when a pooled connection is reset',
    [() => perRequest((socket, nth) => (nth === 1 ? socket.write(ok) : reset(socket)))],
    {},
    '200 good',
  ],
  [
    'sends a POST on a new connection if the pooled one is not recent',
    [() => perRequest((socket, nth) => (nth === 1 ? socket.write(ok) : reset(socket)))],
    { method: 'POST', body: 'once' },
    '200 good',
    { recentMs: 0 },
  ],
  [
    'retries when an instance resets after receiving the request',
    [() => perRequest(reset), healthyInstance],
    {},
    '200 good',
  ],
  [
    'replays the body when an instance resets after receiving the request',
    [() => perRequest(reset), healthyInstance],
    { method: 'PUT', body: 'x'.repeat(60_000) },
    '200 good',
  ],
  [
    'does not retry a POST after a reset',
    [() => perRequest(reset)],
    { method: 'POST' },
    '502 .* did not respond',
  ],
  [
    'aborts a truncated response that has a Content-Length',
    [() => respondingWith(ok.slice(0, -2), cut), healthyInstance],
    { method: 'POST' },
    'broken|200 good',
  ],
  [
    'aborts a truncated chunked response',
    [
      () =>
        respondingWith('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ngood\r\n', cut),
    ],
    {},
    'broken',
  ],
  [
    'forwards an early response from an instance that then closes',
    [
      async () => {
        const answer = 'HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 2\r\n\r\nno';
        return rawInstance((socket) => socket.once('data', () => socket.end(answer)));
      },
    ],
    { method: 'POST', body: large },
    '413 no',
  ],
  [
    'forwards an early response from an instance that keeps reading',
    [async () => (await instance((_, response) => response.writeHead(413).end('no'))).port],
    { method: 'PUT', body: large },
    '413 no',
  ],
  [
    'handles an instance that closes after each response',
    [() => respondingWith(ok, (socket) => socket.end())],
    {},
    '200 good',
  ],
  [
    'retries on another instance after a 503',
    [
      async () => (await instance((_, response) => response.writeHead(503).end())).port,
      healthyInstance,
    ],
    {},
    '200 good',
  ],
  [
    'forwards a 503 to a POST',
    [async () => (await instance((_, response) => response.writeHead(503).end('busy'))).port],
    { method: 'POST' },
    '503 busy',
  ],
  [
    'forwards a 503 that has Retry-After',
    [
      async () => {
        const later = { 'retry-after': '9' };
        return (await instance((_, response) => response.writeHead(503, later).end('busy'))).port;
      },
    ],
    {},
    '503 busy',
  ],
  [
    'responds 502 to a response that is not HTTP',
    [() => respondingWith('what?\r\n\r\n')],
    {},
    '502 .* not valid HTTP',
  ],
  [
    'responds 502 to a response with two Content-Length headers',
    [() => respondingWith(`${ok.slice(0, 15)}\r\nContent-Length: 5${ok.slice(15)}`)],
    {},
    '502',
  ],
  [
    'responds 502 to oversized response headers',
    [
      () =>
        respondingWith(`HTTP/1.1 200 OK\r\nX-A: ${'x'.repeat(limits.proxyHeadBytesMax)}\r\n\r\n`),
    ],
    {},
    '502 .* more than 32768 bytes of headers',
  ],
  ['responds 503 when no instance is reachable', [closedPort], {}, '503', { waitMs: 100 }],
])('%s', async (_, instances, options, expected, times) => {
  const { directory, port } = await startProxy({ timeouts: { leftOutMsMin: 1, ...times } });
  const ports = await Promise.all(instances.map((start) => start()));
  directory.serve('web', ports);
  const agent = new Agent({ keepAlive: true });
  for (let i = 0; i < 6; i++) {
    const got = await sendRequest(port, 'web.localhost', { ...options, agent }).then(
      ({ body, status }) => `${status} ${body}`,
      () => 'broken',
    );
    expect(got).toMatch(new RegExp(`^(?:${expected})`));
  }
  agent.destroy();
});

it('passes on the reset of a close-delimited response to an HTTP/1.0 client', async () => {
  const { directory, port } = await startProxy();
  let end = (_: 'end' | 'reset') => {};
  const own = await perRequest((socket) => {
    socket.write('HTTP/1.0 200 OK\r\n\r\ngood');
    end = (how) => (how === 'end' ? socket.end() : reset(socket));
  });
  directory.serve('web', [own]);
  for (const [how, seen] of [
    ['end', ['close']],
    ['reset', ['ECONNRESET', 'close']],
  ] as const) {
    const client = connect(port, '127.0.0.1');
    const events: unknown[] = [];
    client.on('error', ({ code }: NodeJS.ErrnoException) => events.push(code));
    client.on('close', () => events.push('close'));
    client.write('GET / HTTP/1.0\r\nHost: web.localhost\r\n\r\n');
    await once(client, 'data');
    client.resume();
    end(how);
    await eventually(() => expect(events).toEqual(seen));
  }
});

it('does not delay other requests behind a slow one', async () => {
  const { directory, port } = await startProxy();
  let nth = 0;
  let finish = () => {};
  const { port: own } = await instance((_, response) => {
    if (++nth === 50) finish = () => response.end('slow');
    else response.end('good');
  });
  directory.serve('web', [own]);
  const agent = new Agent({ keepAlive: true, maxSockets: 10 });
  const got: string[] = [];
  const answers = Array.from({ length: 100 }, async () => {
    got.push((await sendRequest(port, 'web.localhost', { agent })).body);
  });
  await eventually(() => expect(got).toHaveLength(99));
  finish();
  await Promise.all(answers);
  agent.destroy();
  expect(got.at(-1)).toBe('slow');
});

it('ejects an instance that refuses connections, and tries it again later', async () => {
  let now = 0;
  const clock = { now: () => now, after: () => ({ cancel: () => {} }), soon: () => {} };
  let taken = 0;
  const { port: other } = await instance((_, response) => response.end('other'));
  const { port: own, server } = await instance((_, response) => {
    taken++;
    response.end('own');
  });
  server.close();
  const { directory, port } = await startProxy({ clock, random: () => 0 });
  directory.serve('web', [own, other]);
  expect((await sendRequest(port, 'web.localhost')).body).toBe('other');
  server.listen(own, '127.0.0.1');
  now = 999;
  expect((await sendRequest(port, 'web.localhost')).body).toBe('other');
  now = 1000;
  expect((await sendRequest(port, 'web.localhost')).body).toBe('own');
  expect(taken).toBe(1);
});

it('falls back to failing instances when the others stay unreachable', async () => {
  const { directory, port } = await startProxy({ timeouts: { leftOutMsMin: 100 } });
  const failing = (await instance((_, response) => response.end('failing'))).port;
  const passing = await healthyInstance();
  directory.serve('web', [failing], { state: 'failing' });
  directory.add('web', passing);
  expect((await sendRequest(port, 'web.localhost')).body).toBe('good');
  directory.serve('web', [failing], { state: 'failing' });
  directory.add('web', await closedPort());
  expect((await sendRequest(port, 'web.localhost')).body).toBe('failing');
});

it('immediately ejects a recovered instance that refuses a connection again', async () => {
  const clock = { now: () => 0, after: () => ({ cancel: () => {} }), soon: () => {} };
  const { directory, port, proxy } = await startProxy({ clock, random: () => 0 });
  const { port: own, server } = await instance((_, response) => response.end('own'));
  const failures = () => proxy.stats().failures[0]?.[2] ?? 0;
  server.close();
  directory.serve('web', [own]);
  const answer = sendRequest(port, 'web.localhost', { method: 'POST' });
  await eventually(() => expect(failures()).toBeGreaterThan(0));
  server.listen(own, '127.0.0.1');
  expect((await answer).body).toBe('own');
  server.close();
  server.closeAllConnections();
  directory.serve('web', [own, await healthyInstance()]);
  const before = failures();
  for (let i = 0; i < 3; i++) {
    expect((await sendRequest(port, 'web.localhost', { method: 'POST' })).body).toBe('good');
  }
  expect(failures()).toBe(before + 1);
});

it('ejects an instance after several consecutive errors', async () => {
  const clock = { now: () => 0, after: () => ({ cancel: () => {} }), soon: () => {} };
  const { directory, port } = await startProxy({ clock, random: () => 0 });
  const { port: bad } = await instance((_, response) => response.writeHead(502).end());
  directory.serve('web', [bad, await healthyInstance()]);
  const statuses: number[] = [];
  for (let i = 0; i < 8; i++) statuses.push((await sendRequest(port, 'web.localhost')).status);
  expect(statuses).toEqual([502, 502, 502, 502, 502, 200, 200, 200]);
});

it('sends waiting requests to the next instance that registers', async () => {
  const { directory, port } = await startProxy();
  directory.serve('web', [await closedPort()]);
  const answers = [1, 2, 3].map(() => sendRequest(port, 'web.localhost', { method: 'POST' }));
  directory.serve('web', []);
  directory.serve('web', [await healthyInstance()]);
  for (const { body } of await Promise.all(answers)) expect(body).toBe('good');
});

it('does not reuse a connection after its address has moved to another service', async () => {
  const { directory, port } = await startProxy();
  const seen = new Map<Socket, string[]>();
  const { port: own } = await instance(({ headers: { host = '' }, socket }, response) => {
    seen.set(socket, [...(seen.get(socket) ?? []), host]);
    response.end();
  });
  directory.serve('old', [own]);
  await sendRequest(port, 'old.localhost');
  const [before] = seen.keys();
  directory.serve('old', []);
  directory.serve('new', [own]);
  await eventually(() => expect(before?.destroyed).toBe(true));
  await sendRequest(port, 'new.localhost');
  expect([...seen.values()]).toEqual([['old.localhost'], ['new.localhost']]);
});

it('keeps tracking a new instance when a request to the previous one finishes', async () => {
  const { directory, port } = await startProxy();
  let finish: (() => void) | null = null;
  const { port: old } = await instance((_, response) => {
    finish = () => response.end('old');
  });
  directory.serve('web', [old]);
  const answer = sendRequest(port, 'web.localhost');
  await eventually(() => expect(finish).not.toBeNull());
  directory.serve('web', []);
  let kept: Socket | null = null;
  const { port: fresh, server } = await instance(({ socket }, response) => {
    kept = socket;
    response.end('new');
  });
  // The server never closes idle connections itself.
  server.keepAliveTimeout = 0;
  directory.serve('web', [fresh]);
  expect((await sendRequest(port, 'web.localhost')).body).toBe('new');
  finish?.();
  expect((await answer).body).toBe('old');
  directory.serve('web', []);
  await eventually(() => expect(kept?.destroyed).toBe(true));
});

it('lets a deregistered instance finish its requests', async () => {
  const { directory, port } = await startProxy();
  let finish = () => {};
  const { port: leaving } = await instance((_, response) => {
    response.write('one, ');
    finish = () => response.end('two');
  });
  directory.serve('web', [leaving]);
  const answer = sendRequest(port, 'web.localhost');
  const initialFinish = finish;
  await eventually(() => expect(finish).not.toBe(initialFinish));
  directory.serve('web', [await healthyInstance()]);
  expect((await sendRequest(port, 'web.localhost')).body).toBe('good');
  finish();
  expect((await answer).body).toBe('one, two');
});

it('succeeds when a dying instance closes a pooled connection and then a new one', async () => {
  const { directory, port } = await startProxy();
  let requests = 0;
  const own = await perRequest((socket) => {
    requests++;
    if (requests === 2 || requests === 3) socket.destroy();
    else socket.write(ok);
  });
  directory.serve('web', [own]);
  expect((await sendRequest(port, 'web.localhost')).body).toBe('good');
  expect((await sendRequest(port, 'web.localhost')).body).toBe('good');
  expect(requests).toBe(4);
});

it.each(['has left', 'fails its checks'])(
  'retries the requests of an instance whose host is dead, once it %s @slow',
  async (how) => {
    const { directory, port } = await startProxy({ timeouts: { connectMs: 500 } });
    // The server freezes on its first request, so it accepts no more connections.
    const worker = new Worker(
      `const { parentPort } = require('node:worker_threads');
    const server = require('node:http').createServer(() => {
      parentPort.postMessage('asked');
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });
    server.listen(0, '127.0.0.1', 1, () => parentPort.postMessage(server.address().port));`,
      { eval: true },
    );
    onTestFinished(() => void worker.terminate());
    const [dead] = (await once(worker, 'message')) as [number];
    directory.serve('web', [dead]);
    const answer = sendRequest(port, 'web.localhost');
    await once(worker, 'message');
    for (let i = 0; i < 3; i++) {
      const socket = connect(dead, '127.0.0.1').on('error', () => {});
      onTestFinished(() => void socket.destroy());
    }
    const other = await healthyInstance();
    directory.serve('web', how === 'has left' ? [] : [dead], { state: 'failing' });
    directory.add('web', other);
    expect((await answer).body).toBe('good');
  },
);

it('distributes requests by weight', async () => {
  const { directory, port } = await startProxy();
  const counts = [0, 0];
  const ports = await Promise.all(
    counts.map(async (_, i) => {
      const { port: own } = await instance((__, response) => {
        counts[i] = (counts[i] ?? 0) + 1;
        response.end();
      });
      return own;
    }),
  );
  directory.add('web', ports[0] ?? 0, { weight: 900 });
  directory.add('web', ports[1] ?? 0, { weight: 100 });
  const agent = new Agent({ keepAlive: true });
  for (let i = 0; i < 200; i++) await sendRequest(port, 'web.localhost', { agent });
  agent.destroy();
  expect(counts[0]).toBeGreaterThan(150);
  expect(counts[1]).toBeGreaterThan(4);
});

it('counts requests by service and outcome, and failures by instance', async () => {
  const { directory, port, proxy } = await startProxy({ timeouts: { waitMs: 1 } });
  const { port: own } = await instance((_, response) => response.writeHead(404).end());
  const closed = await closedPort();
  directory.serve('web', [own]);
  directory.serve('down', [closed]);
  await sendRequest(port, 'web.localhost');
  await sendRequest(port, 'web.localhost');
  await sendRequest(port, 'down.localhost');
  await sendRequest(port, 'made-up.localhost');
  await sendRequest(port, 'nowhere.example');
  await eventually(() => expect(proxy.stats().open).toBe(0));
  const { failures, requests, waitingRequestCount } = proxy.stats();
  expect(requests).toEqual([
    ['web', '4xx', 2],
    ['down', '5xx', 1],
    ['-', '5xx', 1],
    ['-', '4xx', 1],
  ]);
  expect(failures).toEqual([['down', `127.0.0.1:${closed}`, expect.any(Number)]]);
  expect(waitingRequestCount).toBe(0);
});
