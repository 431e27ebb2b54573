// A TLS-terminating proxy and a forward proxy on loopback, to put between the client and an S3
// server.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { onTestFinished } from 'vitest';
import { pemFile } from '../../../support/certificates.ts';

export async function listen(server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

function splice(socket: Socket, port: string): void {
  const upstream = connect(Number(port), '127.0.0.1');
  upstream.on('error', () => socket.destroy());
  socket.on('error', () => upstream.destroy()).on('close', () => upstream.destroy());
  socket.pipe(upstream).pipe(socket);
}

/** Terminates TLS for `endpoint` with the named test certificate, and returns the port. */
export function tlsFront(endpoint: string, name = 'node'): Promise<number> {
  const files = { cert: readFileSync(pemFile(name)), key: readFileSync(pemFile(`${name}-key`)) };
  return listen(createTlsServer(files, (socket) => splice(socket, new URL(endpoint).port)));
}

/** A proxy that sends every request to the requested port on loopback, whatever its host name. */
export async function forwardProxy(login?: string) {
  const seen: string[] = [];
  const expected = login && `Basic ${btoa(login)}`;
  const server = createServer((incoming, response) => {
    const { host, port, pathname, search } = new URL(incoming.url);
    const { method, headers } = incoming;
    seen.push(`${method} ${host}`);
    if (headers['proxy-authorization'] !== expected) return void response.writeHead(407).end();
    const options = {
      host: '127.0.0.1',
      port,
      method,
      headers,
      path: pathname + search,
      agent: false,
    };
    incoming.pipe(
      request(options, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
      ),
    );
  });
  server.on('connect', ({ url, headers }, socket: Socket) => {
    seen.push(`CONNECT ${url}`);
    if (headers['proxy-authorization'] !== expected)
      return void socket.end('HTTP/1.1 407 Login\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    splice(socket, url.split(':').at(-1));
  });
  return { address: `127.0.0.1:${await listen(server)}`, seen };
}
