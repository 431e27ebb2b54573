// Selects the HTTP proxy for a URL from HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
import { BlockList, isIP } from 'node:net';
import { trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';
import { storeRefusedError } from './store-errors.ts';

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
