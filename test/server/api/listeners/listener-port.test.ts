// @slow
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, createServer as createNetServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { ClusterError, limits } from '../../../../src/base/index.ts';
import { formatHostPort, listenOn, parseHostPort } from '../../../../src/io/system/index.ts';
import { encodeDoozerRequest } from '../../../../src/protocol/legacy/index.ts';
import { ConnectionLimiter } from '../../../../src/server/api/listeners/index.ts';
import { until } from '../../../support/until.ts';
import { request } from '../rpc/support/doozer.ts';
import { nextAccepted, upgradeTo } from './support/raw.ts';
import { frozenClock, ServedNode } from './support/served.ts';
import { openWeb } from './support/web.ts';

const self = encodeDoozerRequest(request('SELF', { tag: 1 }));

test('distinguishes the legacy protocol from HTTP by the first byte, however slowly data arrives', async () => {
  const served = await ServedNode.open();
  const doozer = await served.dial();
  for (const byte of self) {
    doozer.write(Uint8Array.of(byte));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(await doozer.got(1)).toHaveLength(1);

  const raw = (await served.dial()).socket;
  let text = '';
  raw.removeAllListeners('data');
  raw.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  for (const letter of 'GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n') {
    raw.write(letter);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await until(() => raw.destroyed);
  expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\n[\s\S]*live\n$/);
});

test('/livez always succeeds, and /readyz only with a leader', async () => {
  const served = await ServedNode.open();
  const at = `http://${served.listener.address()}`;
  const status = async (path: string) => (await fetch(at + path)).status;
  expect(await status('/livez')).toBe(200);
  expect(await status('/readyz')).toBe(200);
  served.node.leader = null;
  expect(await status('/livez')).toBe(200);
  expect(await status('/readyz')).toBe(503);
  expect(await status('/')).toBe(404);
  expect(await status('/client')).toBe(404);
  // An unexpected body does not break the connection.
  const post = await fetch(`${at}/x`, { method: 'POST', body: 'x'.repeat(1_000_000) });
  expect(post.status).toBe(404);
});

test('hands over an upgrade on /peer, and does not count it as a client', async () => {
  const peers = new WebSocketServer({ noServer: true });
  const served = await ServedNode.open({
    handlePeerUpgrade: (incoming, socket, head) => {
      peers.handleUpgrade(incoming, socket, head, (link) => {
        link.on('message', (data) => link.send(data));
      });
      return null;
    },
  });
  const link = new WebSocket(`ws://${served.listener.address()}/peer`);
  await new Promise((resolve) => link.once('open', resolve));
  link.send(Buffer.alloc(300_000, 7));
  const echo = await new Promise<Buffer>((resolve) => link.once('message', resolve));
  expect(echo.length).toBe(300_000);
  expect(served.listener.connectionCount).toBe(0);
  // Stopping the listener leaves the link open, because the transport owns it.
  await served.listener.stop();
  expect(link.readyState).toBe(WebSocket.OPEN);
  link.terminate();
});

test('rejects upgrades on other paths and malformed HTTP', async () => {
  const served = await ServedNode.open();
  const link = new WebSocket(`ws://${served.listener.address()}/elsewhere`);
  const error = await new Promise<Error>((resolve) => link.once('error', resolve));
  expect(error.message).toContain('404');
  const client = await served.dial();
  client.socket.removeAllListeners('data');
  let text = '';
  client.socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  client.write(Buffer.from('NONSENSE\r\n\r\n'));
  await client.until(() => client.closed);
  expect(text).toMatch(/^HTTP\/1\.1 400 /);
});

test('destroys a rejected upgrade after a timeout if the client never closes it', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  try {
    const served = await ServedNode.open();
    const accepted = nextAccepted();
    const client = connect({ port: served.port, host: '127.0.0.1', allowHalfOpen: true });
    client.write(upgradeTo('/elsewhere', 'websocket'));
    const socket = await accepted;
    await once(client.resume(), 'end');
    expect(socket.destroyed).toBe(false);
    vi.advanceTimersByTime(limits.closeGraceMs);
    expect(socket.destroyed).toBe(true);
    client.destroy();
  } finally {
    vi.useRealTimers();
  }
});

test('responds over HTTP/1.1 to a request that offers another protocol', async () => {
  const served = await ServedNode.open();
  const web = await openWeb();
  for (const url of [
    `http://${served.listener.address()}/readyz`,
    `${web.at}/livez`,
    `${web.at}/`,
  ]) {
    const [host, port] = new URL(url).host.split(':');
    const client = connect({ port: Number(port), host });
    client.write(upgradeTo(new URL(url).pathname, 'h2c'));
    expect(await text(client)).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
  }
});

test('rejects WebSockets from browser pages on every path', async () => {
  const served = await ServedNode.open();
  for (const path of ['client', 'peer']) {
    const link = new WebSocket(`ws://${served.listener.address()}/${path}`, {
      origin: 'http://example.com',
    });
    const error = await new Promise<Error>((resolve) => link.once('error', resolve));
    expect(error.message).toContain('403');
  }
});

test('stop() does not wait for idle or keep-alive connections', async () => {
  const served = await ServedNode.open({ clock: frozenClock });
  const silent = await served.dial();
  const browser = await served.dial();
  browser.socket.removeAllListeners('data');
  browser.write(Buffer.from('GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n'));
  await new Promise((resolve) => browser.socket.once('data', resolve));
  await served.listener.stop();
  await silent.until(() => silent.closed);
  await browser.until(() => browser.closed);
});

test('admits a peer when the client limit is reached', async () => {
  let peers = 0;
  const served = await ServedNode.open({
    limiter: new ConnectionLimiter({ connectionsMax: 1 }),
    handlePeerUpgrade: (_request, socket) => {
      peers += 1;
      socket.destroy();
      return null;
    },
  });
  const client = await served.dial();
  client.write(self);
  await client.got(1);
  const link = new WebSocket(`ws://${served.listener.address()}/peer`);
  await new Promise((resolve) => link.once('error', resolve));
  expect(peers).toBe(1);
  const another = new WebSocket(`ws://${served.listener.address()}/client`, {
    localAddress: '127.0.0.2',
  });
  const error = await new Promise<Error>((resolve) => another.once('error', resolve));
  expect(error.message).toContain('503');
});

test.each([
  [null, 40_000, 40_256],
  [65_536, 40_000, 40_256],
  [20_000, 19_552, 19_808],
  [1024, 576, 832],
  [256, 64, 128],
])(
  'an open-file limit of %s allows %i clients and %i connections in total',
  (openFilesMax, clientsMax, totalConnectionsMax) => {
    expect(new ConnectionLimiter({ openFilesMax })).toMatchObject({
      clientsMax,
      totalConnectionsMax,
    });
  },
);

test('address() is numeric and resolved, even for a host name or port 0', async () => {
  const served = await ServedNode.open();
  expect(served.listener.address()).toMatch(/^127\.0\.0\.1:[1-9][0-9]*$/);
  const server = createNetServer();
  await listenOn(server, 'localhost:0');
  expect(server.address()).toMatchObject({
    address: expect.stringMatching(/^(127\.0\.0\.1|::1)$/),
  });
  server.close();
});

test('parses addresses like Go', () => {
  expect(parseHostPort('127.0.0.1:8046')).toEqual({ host: '127.0.0.1', port: 8046 });
  expect(parseHostPort(':8046')).toEqual({ host: '', port: 8046 });
  expect(parseHostPort('[::1]:80')).toEqual({ host: '::1', port: 80 });
  expect(formatHostPort('::1', 80)).toBe('[::1]:80');
  for (const bad of [
    '',
    'x',
    '1.2.3.4',
    '1.2.3.4:',
    '::1:80',
    'h:65536',
    'h:-1',
    'h:8o',
    '[::1]',
  ]) {
    expect(() => parseHostPort(bad), bad).toThrow(/Cannot listen on ".*": expected HOST:PORT/);
  }
});

test('a listen error names the address and the reason', async () => {
  const taken = await ServedNode.open();
  const code = async (address: string) => {
    const server = createServer();
    const error = await listenOn(server, address).then(
      () => null,
      (cause: unknown) => cause,
    );
    server.close();
    expect(error).toBeInstanceOf(ClusterError);
    return (error as ClusterError).code + ' ' + (error as ClusterError).message;
  };
  const address = taken.listener.address();
  expect(await code(address)).toBe(
    `ERR_ADDRESS_IN_USE Cannot listen on "${address}": the address is in use`,
  );
  expect(await code('192.0.2.1:0')).toBe(
    'ERR_BAD_ARGUMENT Cannot listen on "192.0.2.1:0": this machine has no such address',
  );
  expect(await code('no-such-host.invalid:0')).toMatch(
    /^ERR_BAD_ARGUMENT Cannot listen on "no-such-host.invalid:0": the host name /,
  );
});
