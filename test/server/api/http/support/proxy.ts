import { Agent, createServer, type IncomingHttpHeaders, request } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export type ProxyOptions = {
  /** A path prefix before `/v1`, which the proxy strips. */
  readonly prefix?: string;
  /** Buffers each response until it is complete. */
  readonly buffers?: boolean;
  /** The idle timeout. */
  readonly idleMs?: number;
};

export type Proxy = {
  readonly port: number;
  /** The proxy's connections to the node. */
  readonly sockets: ReadonlySet<Socket>;
  /** Closes the proxy's connections to clients. */
  readonly cut: () => void;
};

/** Starts a reverse proxy that sends all requests to the node over one connection. */
export async function startProxy(
  node: { readonly port: number },
  { buffers = false, idleMs = 0, prefix = '' }: ProxyOptions,
): Promise<Proxy> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const sockets = new Set<Socket>();
  const proxy = createServer((incoming, response) => {
    const upstream = request({
      ...{ host: '127.0.0.1', port: node.port, agent },
      method: incoming.method,
      path: (incoming.url ?? '').slice(prefix.length),
      headers: endToEndHeaders(incoming.headers),
    });
    upstream.on('socket', (socket) => sockets.add(socket));
    upstream.setTimeout(idleMs, () => upstream.destroy());
    upstream.on('error', () => response.destroy());
    upstream.on('response', async (upstreamResponse) => {
      response.on('close', () => upstreamResponse.destroy());
      upstreamResponse.on('error', () => response.destroy());
      const whole = buffers ? await buffer(upstreamResponse) : null;
      response.writeHead(
        upstreamResponse.statusCode ?? 502,
        endToEndHeaders(upstreamResponse.headers),
      );
      if (whole === null) upstreamResponse.pipe(response);
      else response.end(whole);
    });
    incoming.pipe(upstream);
  });
  await new Promise<void>((resolve) => void proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    agent.destroy();
    proxy.closeAllConnections();
    proxy.close();
  });
  const { port } = proxy.address() as AddressInfo;
  return { port, sockets, cut: () => proxy.closeAllConnections() };
}

/** Removes the hop-by-hop headers. */
function endToEndHeaders({
  connection: _,
  'keep-alive': __,
  'transfer-encoding': ___,
  ...others
}: IncomingHttpHeaders): IncomingHttpHeaders {
  return others;
}
