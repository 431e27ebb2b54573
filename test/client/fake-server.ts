import { createServer as createHttpServer, type Server as HttpServer } from 'node:http';
import { createServer, type Server } from 'node:net';
import { onTestFinished } from 'vitest';
import { type WebSocket, WebSocketServer } from 'ws';
import { connect } from '../../src/client/connect/index.ts';
import { listenOnOwnPort } from '../support/free-addresses.ts';
import type { FakeCluster } from './fake-cluster.ts';
import type { FakeNode } from './fake-node.ts';

export type FakeServer = {
  readonly node: FakeNode;
  /** host:port. */
  readonly address: string;
  readonly stop: () => Promise<void>;
};

/**
 * Serves a fake node on a loopback socket until the test ends. Pass an HTTPS server as `http` for
 * TLS.
 */
export async function serve(
  cluster: FakeCluster,
  http: HttpServer = createHttpServer(),
): Promise<FakeServer> {
  const sockets = new WebSocketServer({ server: http, path: '/client', perMessageDeflate: false });
  const address = `127.0.0.1:${await listenOnOwnPort(http)}`;
  const node = cluster.node(address);
  sockets.on('connection', (socket: WebSocket) => {
    if (node.mood === 'down') return socket.terminate();
    const session = node.connect({
      send: (bytes) => socket.send(bytes),
      close: () => socket.close(),
    });
    socket.on('message', (data: Buffer) => session.received(Uint8Array.from(data)));
    socket.on('close', () => session.gone());
    socket.on('error', () => session.gone());
  });
  const stop = async (): Promise<void> => {
    for (const socket of sockets.clients) socket.terminate();
    sockets.close();
    http.closeAllConnections();
    await new Promise((done) => http.close(done));
  };
  onTestFinished(stop);
  return { node, address, stop };
}

/** Connects a client that is closed when the test ends. */
export async function connected(where: string | object, options: object = {}) {
  const timeouts = { openTimeoutMs: 60_000, requestTimeoutMs: 60_000 };
  const client = await (typeof where === 'string'
    ? connect(where, { ...timeouts, ...options })
    : connect({ ...timeouts, ...where }));
  onTestFinished(() => client.close());
  return client;
}

/**
 * Opens a loopback port that accepts connections but never responds. After `close` it refuses them.
 */
export async function silentPort(): Promise<{ address: string; close: () => Promise<void> }> {
  const sockets = new Set<{ destroy: () => void }>();
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
  });
  const address = `127.0.0.1:${await listenOnOwnPort(server)}`;
  const close = async (): Promise<void> => {
    for (const socket of sockets) socket.destroy();
    await new Promise((done) => server.close(done));
  };
  onTestFinished(close);
  return { address, close };
}
