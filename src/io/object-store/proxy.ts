// Sends requests through an HTTP proxy. Node's option `proxyEnv` leaves the socket of a refused or silent
// tunnel open without an error listener, and does not apply `ca` to the proxy.
import { type Agent as HttpAgent, request as startRequest } from 'node:http';
import { type AgentOptions, Agent as HttpsAgent, type RequestOptions } from 'node:https';
import { isIP, isIPv6 } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import type { Duplex } from 'node:stream';
import { urlToHttpOptions } from 'node:url';
import { limits } from '../../base/index.ts';
import { createAgent, type Send, sendRequest } from './http.ts';

class ProxyRefusal extends Error {
  readonly status: number;

  constructor(status: number) {
    super(`status ${status}`);
    this.status = status;
  }
}

/** A request through a proxy got no response from the server. The cause says why. */
export class ProxyFailure extends Error {
  readonly proxyHost: string;
  /** The status with which the proxy has refused the request. */
  readonly status: number | null;

  constructor(proxy: URL, cause: unknown) {
    super(`the request through ${proxy.host} failed`, { cause });
    this.proxyHost = proxy.host;
    this.status = cause instanceof ProxyRefusal ? cause.status : null;
  }
}

/** Returns the options of a request that asks `proxy` for `path` on `host`. */
function addressProxy(proxy: URL, host: string, path: string): RequestOptions {
  const { hostname, port, protocol } = urlToHttpOptions(new URL(proxy.origin));
  const login = Buffer.from(percentDecode(`${proxy.username}:${proxy.password}`));
  const headers = {
    host,
    ...(login.length > 1 && { 'proxy-authorization': `Basic ${login.toBase64()}` }),
  };
  // Node would check the proxy's certificate against the header `host`.
  const servername = isIP(hostname ?? '') ? '' : (hostname ?? '');
  return { headers, hostname, path, port, protocol, servername };
}

class TunnelAgent extends HttpsAgent {
  readonly #proxy: URL;
  readonly #proxyAgent: HttpAgent;

  constructor(proxy: URL, options: AgentOptions) {
    super(options);
    this.#proxy = proxy;
    this.#proxyAgent = createAgent(proxy, options);
  }

  override createConnection(
    options: RequestOptions,
    done: (error: Error | null, socket?: Duplex) => void,
  ): undefined {
    const host = options.host ?? '';
    const target = `${isIPv6(host) ? `[${host}]` : host}:${options.port}`;
    startRequest({
      ...addressProxy(this.#proxy, target, target),
      agent: this.#proxyAgent,
      method: 'CONNECT',
      signal: AbortSignal.timeout(limits.storeTryMs),
    })
      .on('error', done)
      .on('connect', ({ statusCode = 0 }, socket) => {
        if (statusCode === 200) {
          done(null, super.createConnection({ ...options, socket } as RequestOptions) ?? undefined);
        } else {
          socket.destroy();
          done(new ProxyRefusal(statusCode));
        }
      })
      .end();
  }
}

/** The result rejects with a `ProxyFailure`. */
export function createProxySender(proxy: URL, options: AgentOptions): Send {
  const [tunnels, agent] = [new TunnelAgent(proxy, options), createAgent(proxy, options)];
  const send: Send = async (url, request) => {
    if (url.protocol === 'https:')
      return sendRequest({ ...urlToHttpOptions(url), agent: tunnels }, request);
    // Proxies usually allow tunnels only for HTTPS.
    const response = await sendRequest(
      { ...addressProxy(proxy, url.host, url.href), agent },
      request,
    );
    if (response.status !== 407) return { ...response, proxyHost: proxy.host };
    response.body.destroy();
    throw new ProxyRefusal(response.status);
  };
  return (url, request) =>
    send(url, request).catch((error: unknown) => {
      throw new ProxyFailure(proxy, error);
    });
}
