import { createServer, type IncomingMessage, type Server, type ServerOptions } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { limits } from '../../../base/index.ts';
import type { CertificateSet } from '../certificates.ts';
import type { ProxyTimes } from './times.ts';
import { requestedUpgrade } from './upgrade.ts';

/** Creates the server for one listen address, with the gateway's limits and no request handlers. */
export function createProxyServer(certificates: CertificateSet | null, times: ProxyTimes): Server {
  const options: ServerOptions & { shouldUpgradeCallback: unknown } = {
    maxHeaderSize: limits.proxyHeadBytesMax,
    headersTimeout: times.headMs,
    // Uploads have no time limit.
    requestTimeout: 0,
    connectionsCheckingInterval: Math.min(times.headMs, 5000),
    keepAliveTimeout: limits.proxyKeepAliveMs,
    // TCP keep-alive detects clients that vanished without closing.
    keepAlive: true,
    keepAliveInitialDelay: limits.proxyKeepAliveMs,
    requireHostHeader: false,
    // Headers are forwarded as parsed, so NODE_OPTIONS must not relax the parser.
    insecureHTTPParser: false,
    // Newer Node versions call this to decide on an upgrade. Older ones emit `upgrade` for every
    // such request.
    shouldUpgradeCallback: (request: IncomingMessage) => requestedUpgrade(request) !== null,
  };
  const server =
    certificates === null
      ? createServer(options)
      : createSecureServer({ ...options, ...certificates.serverOptions() });
  certificates?.onChange(() => {
    (server as ReturnType<typeof createSecureServer>).setSecureContext(
      certificates.serverOptions(),
    );
  });
  // Node would silently drop headers beyond a count limit. `maxHeaderSize` bounds them instead.
  server.maxHeadersCount = 0;
  server.maxConnections = limits.proxyConnectionsMax;
  // Without this undocumented property, Node drops the response to a half-closed client.
  Object.assign(server, { httpAllowHalfOpen: true });
  return server;
}
