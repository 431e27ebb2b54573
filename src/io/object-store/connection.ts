// Sends requests to S3 and STS through the configured proxy, and with the configured certificate authorities.
import { readFile } from 'node:fs/promises';
import type { Dispatcher, RequestInit as UndiciInit } from 'undici';
import { ClusterError, decodeText, trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';
import { proxyFor } from './proxy.ts';
import { expandHome, readProfile } from './shared-files.ts';
import type { Fetch } from './web.ts';

/** A request through a proxy got no response. The cause says why. */
export class ProxyFailure extends Error {
  readonly proxyHost: string;

  constructor(proxy: URL, cause: unknown) {
    super(`the request through ${proxy.host} failed`, { cause });
    this.proxyHost = proxy.host;
  }
}

/** @throws ERR_BAD_ARGUMENT if the CA bundle cannot be used. */
export async function createFetch(env: Env): Promise<Fetch> {
  const ca = await readCaBundle(env);
  const tls = ca === null ? {} : { ca };
  const dispatchers = new Map<string, Dispatcher>();
  return async (url, init) => {
    const proxy = proxyFor(new URL(url), env);
    if (proxy === null && ca === null) return fetch(url, init);
    // Use undici's `fetch`. Node's own has no options for a proxy or a CA bundle, and may not
    // accept a dispatcher of another undici version.
    const undici = await import('undici');
    const uri = proxy?.href ?? '';
    const dispatcher =
      dispatchers.get(uri) ??
      (proxy === null
        ? new undici.Agent({ connect: tls })
        : // Proxies usually allow tunnels only for HTTPS.
          new undici.ProxyAgent({ uri, requestTls: tls, proxyTls: tls, proxyTunnel: false }));
    dispatchers.set(uri, dispatcher);
    const options = {
      ...(init as UndiciInit),
      headers: [...new Headers(init.headers)],
      dispatcher,
    };
    try {
      return (await undici.fetch(url, options)) as unknown as Response;
    } catch (error) {
      throw proxy === null ? error : new ProxyFailure(proxy, error);
    }
  };
}

async function readCaBundle(env: Env): Promise<string | null> {
  const given = trimBlanks(env['AWS_CA_BUNDLE'] ?? '');
  const path = given || (await readProfile(env)).settings?.get('ca_bundle');
  if (!path) return null;
  const invalid = (reason: string): ClusterError =>
    new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use "${path}" from ${given ? 'AWS_CA_BUNDLE' : "the profile's ca_bundle"}: ${reason}`,
    );
  const bytes = await readFile(expandHome(env, path)).catch((error: NodeJS.ErrnoException) => {
    throw invalid(`the file cannot be read (${error.code})`);
  });
  // Comments between the certificates may be in any encoding.
  const text = decodeText(bytes) ?? bytes.toString('latin1');
  if (!text.includes('-----BEGIN CERTIFICATE-----'))
    throw invalid('it contains no certificate in PEM format');
  return text;
}
