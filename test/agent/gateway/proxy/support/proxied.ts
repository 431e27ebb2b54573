import { once } from 'node:events';
import {
  Agent,
  createServer,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestListener,
  request,
  type Server,
} from 'node:http';
import { connect, createServer as createPlainServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { HttpProxy, type ProxyDeps } from '../../../../../src/agent/gateway/proxy/proxy.ts';
import { proxyTimeouts } from '../../../../../src/agent/gateway/proxy/times.ts';
import { limits } from '../../../../../src/base/index.ts';
import { systemClock } from '../../../../../src/io/system/index.ts';
import { silentLogger } from '../../../../server/api/rpc/support/silent.ts';
import {
  findFreeAddress,
  findFreePort,
  listenOnOwnPort,
} from '../../../../support/free-addresses.ts';
import { rejectUnknownOptions, splitNames } from '../../../../support/options.ts';
import { FakeServiceDirectory } from './directory.ts';

export type Proxied = {
  readonly proxy: HttpProxy;
  readonly directory: FakeServiceDirectory;
  readonly port: number;
};

const depNames = splitNames(`
  directory clock logger errors isTrustedProxy allowsImplicitRoute accessLog cookieKey timeouts
  random probePort`);

/** Starts a proxy on a free port, with a service directory that the test fills. */
export async function startProxy(parts: Partial<ProxyDeps> = {}): Promise<Proxied> {
  rejectUnknownOptions(parts, depNames);
  rejectUnknownOptions(parts.timeouts ?? {}, Object.keys(proxyTimeouts()));
  const directory = new FakeServiceDirectory();
  const defaults = { clock: systemClock(), logger: silentLogger };
  // The defaults of these are so short that they would expire on a busy machine.
  const timeouts = {
    idleMs: 600_000,
    connectMs: 600_000,
    overdueMs: 600_000,
    waitMs: 600_000,
    ...parts.timeouts,
  };
  const proxy = new HttpProxy({ directory, ...defaults, ...parts, timeouts });
  onTestFinished(() => proxy.stop());
  const address = await proxy.listen(await findFreeAddress());
  return { proxy, directory, port: Number(address.split(':')[1]) };
}

/** Starts an HTTP instance. */
export async function instance(answer: RequestListener): Promise<{ port: number; server: Server }> {
  const server = createServer({ maxHeaderSize: 2 * limits.proxyHeadBytesMax }, answer);
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  return { port: await listenOnOwnPort(server), server };
}

/** Starts a TCP instance that passes each connection to the test. */
export async function rawInstance(onConnection: (socket: Socket) => void): Promise<number> {
  const sockets = new Set<Socket>();
  const server = createPlainServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    onConnection(socket);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return listenOnOwnPort(server);
}

/** Returns a port on which nothing listens. */
export const closedPort = findFreePort;

export type TestResponse = {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
  readonly trailers: IncomingMessage['trailers'];
};

export type TestRequest = {
  readonly method?: string;
  readonly path?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Buffer;
  readonly agent?: Agent;
};

/** Sends a request for `host` through the proxy. @throws if the response is truncated. */
export async function sendRequest(
  port: number,
  host: string,
  options: TestRequest = {},
): Promise<TestResponse> {
  const { agent = new Agent(), body, headers, method = 'GET', path = '/', ...unknown } = options;
  rejectUnknownOptions(unknown);
  const sent = request({
    ...{ port, method, path, agent, host: '127.0.0.1' },
    headers: { host, ...headers },
  });
  // The upload may still fail after the response has arrived.
  sent.on('error', () => {});
  sent.end(body);
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  for await (const chunk of answer) chunks.push(chunk as Buffer);
  return {
    status: answer.statusCode ?? 0,
    headers: answer.headers,
    body: Buffer.concat(chunks).toString(),
    trailers: answer.trailers,
  };
}

/** Sends raw bytes, and returns everything received until the connection closes. */
export async function sendRaw(port: number, text: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.on('error', () => {});
  socket.write(text, 'latin1');
  let got = '';
  socket.on('data', (chunk: Buffer) => {
    got += chunk.toString('latin1');
  });
  await once(socket, 'close');
  return got;
}
