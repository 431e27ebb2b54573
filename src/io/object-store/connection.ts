// Sends requests to S3 and STS through the configured proxy, and with the configured certificate authorities.
import { readFile } from 'node:fs/promises';
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { BlockList, isIP } from 'node:net';
import { ClusterError, decodeText, limits, trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';
import { type Send, sendRequest } from './http.ts';
import { type AwsProfile, expandHome } from './profile.ts';
import { storeRefusedError } from './store-errors.ts';

/** A request through a proxy got no response from the server. `status` or the cause says why. */
export class ProxyFailure extends Error {
  readonly proxyHost: string;
  /** The status with which the proxy has refused the request. */
  readonly status: number | null;

  constructor(proxy: URL, cause: unknown) {
    const status = Object(cause).statusCode ?? null;
    // Node's error for a status quotes the proxy's URL, which may contain a password.
    super(`the request through ${proxy.host} failed`, status === null ? { cause } : {});
    this.proxyHost = proxy.host;
    this.status = status;
  }
}

/** @throws ERR_BAD_ARGUMENT if the CA bundle cannot be used. */
export async function createSender(env: Env, profile: AwsProfile): Promise<Send> {
  const ca = await readCaBundle(env, profile);
  const createAgent = ({ protocol }: URL, proxy: URL | null): HttpAgent =>
    new (protocol === 'https:' ? HttpsAgent : HttpAgent)({
      keepAlive: true,
      // A server may offer to keep idle connections for minutes, and each dead one would cost an attempt.
      timeout: limits.storeIdleConnectionMs,
      ...(ca !== null && { ca }),
      ...(proxy !== null && { proxyEnv: { HTTP_PROXY: proxy.href, HTTPS_PROXY: proxy.href } }),
    });
  const agents = new Map<string, HttpAgent>();
  return async (url, request) => {
    const proxy = proxyFor(url, env);
    const agent = agents.getOrInsertComputed(`${url.protocol}${proxy}`, () =>
      createAgent(url, proxy),
    );
    if (proxy === null) return sendRequest(agent, url, request);
    const response = await sendRequest(agent, url, request).catch((error: unknown) => {
      throw new ProxyFailure(proxy, error);
    });
    if (response.status !== 407) return response;
    response.body.destroy();
    throw new ProxyFailure(proxy, { statusCode: response.status });
  };
}

async function readCaBundle(env: Env, profile: AwsProfile): Promise<string | null> {
  const given = trimBlanks(env['AWS_CA_BUNDLE'] ?? '');
  const path = given || profile['ca_bundle'];
  if (!path) return null;
  const invalid = (reason: string): ClusterError =>
    new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use "${path}" from ${given ? 'AWS_CA_BUNDLE' : "the profile's ca_bundle"}: ${reason}`,
    );
  const bytes = await readFile(expandHome(path)).catch((error: NodeJS.ErrnoException) => {
    throw invalid(`the file cannot be read (${error.code})`);
  });
  const text = decodeText(bytes);
  if (text === null)
    throw invalid('it is not in UTF-8; convert it, or remove the text between the certificates');
  if (!text.includes('-----BEGIN CERTIFICATE-----'))
    throw invalid('it contains no certificate in PEM format');
  return text;
}

// Selects the HTTP proxy for a URL from HTTPS_PROXY, HTTP_PROXY and NO_PROXY.

/** The lower-case variable takes precedence, as in AWS's tools. */
const variable = (env: Env, name: string): string =>
  trimBlanks(env[name.toLowerCase()] || env[name] || '');

/** Returns `null` for a direct connection. @throws ERR_STORE_REFUSED if the proxy that applies is not an HTTP URL. */
export function proxyFor(url: URL, env: Env): URL | null {
  const isSecure = url.protocol === 'https:';
  const name = isSecure ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const value = variable(env, name);
  if (value === '') return null;
  const host = url.hostname.replace(/^\[|\]$/g, '');
  // Unencrypted data for this machine must not leave it.
  if (!isSecure && /^(?:(?:.*\.)?localhost|127(?:\.\d+){3}|::1)$/.test(host)) return null;
  const port = url.port || (isSecure ? '443' : '80');
  const exceptions = variable(env, 'NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/);
  if (exceptions.some((entry) => matches(entry, host, port))) return null;
  const text = value.includes('://') ? value : `http://${value}`;
  // The message omits the value, which may contain a password.
  if (!/^https?:/i.test(text) || !URL.canParse(text))
    throw storeRefusedError(`${name} is not a URL of the form http://[USER:PASSWORD@]HOST:PORT`);
  return new URL(text);
}

function matches(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInNetwork(host, network, Number(bits));
  const [, name = entry, entryPort = port] = isIP(entry) ? [] : (/^(.+):(\d+)$/.exec(entry) ?? []);
  const domain = name.replace(/^\*?\.|^\[|\]$/g, '');
  return domain !== '' && entryPort === port && (host === domain || host.endsWith(`.${domain}`));
}

function isInNetwork(host: string, network: string, bits: number): boolean {
  const version = isIP(network);
  if (version === 0 || isIP(host) !== version || bits > (version === 4 ? 32 : 128)) return false;
  const family = version === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(network, bits, family);
  return list.check(host, family);
}
