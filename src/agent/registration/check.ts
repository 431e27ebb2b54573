import { type ClientRequest, get as getHttp, type IncomingMessage } from 'node:http';
import { get as getHttps } from 'node:https';
import { connect, isIP, type Socket } from 'node:net';
import { limits, shown, trimmed } from '../../base/index.ts';
import { bareHost, hostOf, portOf } from '../../io/system/index.ts';
import { networkReasons } from '../../io/tls/index.ts';
import { isOwn } from './place.ts';

/** A health check. */
export type Check =
  | { readonly kind: 'tcp' }
  | { readonly kind: 'http' | 'https'; readonly path: string };

/** `code` is the system's error code, if a socket error caused the failure. */
type CheckFailure = { readonly reason: string; readonly code: string | undefined };

const kinds = 'expected tcp, http:/path, https:/path or none';

/**
 * Parses a check. Returns `null` for `none`. @throws TypeError that explains what is wrong with
 * `text`.
 */
export function parseCheck(text: string): Check | null {
  const given = trimmed(text);
  if (given === 'none') return null;
  if (given === 'tcp') return { kind: 'tcp' };
  const wrong = (why: string): TypeError =>
    new TypeError(`Invalid check ${JSON.stringify(shown(text))}: ${why}`);
  const [, kind, rest = ''] = /^(https?)(?::(.*))?$/s.exec(given) ?? [];
  if (kind !== 'http' && kind !== 'https') {
    if (/^https?:/i.test(given))
      throw wrong(`use ${given.replace(/^\w+/, (it) => it.toLowerCase())}`);
    if (given.startsWith('/')) throw wrong(`use http:${given}`);
    if (/^tcp:/i.test(given))
      throw wrong('a check always uses the service\'s address; use "tcp" alone');
    throw wrong(kinds);
  }
  const [, ofUrl] = /^\/\/[^/?#]*(.*)$/s.exec(rest) ?? [];
  if (ofUrl !== undefined) {
    throw wrong(`a check always uses the service's address; use ${kind}:${ofUrl || '/'}`);
  }
  if (!rest.startsWith('/')) throw wrong(`the path is missing; use ${kind}:/${rest}`);
  if (!/^[!-"$-~]+$/.test(rest)) {
    throw wrong(
      'the path must be ASCII without spaces or "#"; percent-encode other characters, as in %20',
    );
  }
  return { kind, path: rest };
}

type CheckOptions = { readonly name?: string; readonly signal?: AbortSignal };

/**
 * Checks the service at `address` once, on a new connection. Returns `null` if it is healthy, or a
 * human-readable reason. An HTTP check passes with a status from 200 to 399, does not verify
 * certificates and does not follow redirects. `name` overrides the HOST:PORT in the `Host` header.
 */
export async function runCheck(
  check: Check,
  address: string,
  options: CheckOptions = {},
): Promise<string | null> {
  const failure = await whyNotWell(check, address, options);
  if (failure === null) return null;
  const { code, reason: why } = failure;
  if (code !== 'ECONNREFUSED' || !isOwn(address)) return why;
  // Add a hint for a service that listens only on loopback, because a manual test on this machine
  // would succeed.
  const here = await whyNotWell({ kind: 'tcp' }, `localhost:${portOf(address)}`, options);
  return here === null ? `${why}; it listens only on 127.0.0.1, so make it listen on 0.0.0.0` : why;
}

async function whyNotWell(
  check: Check,
  address: string,
  { name = address, signal }: CheckOptions,
): Promise<CheckFailure | null> {
  const { checkTimeoutMs } = limits;
  const what = check.kind === 'tcp' ? address : `GET ${check.path}`;
  return new Promise((resolve) => {
    const started = check.kind === 'tcp' ? connecting(address) : asking(check, address, name);
    const end = (why: string | null, code?: string): void => {
      resolve(why === null ? null : { reason: `${what}: ${why}`, code });
    };
    const stop = (): void => void started.destroy();
    const timer = setTimeout(() => {
      end(`no response within ${checkTimeoutMs / 1000} s`);
      stop();
    }, checkTimeoutMs);
    if (signal?.aborted === true) stop();
    signal?.addEventListener('abort', stop, { once: true });
    started.on('error', (error: NodeJS.ErrnoException) => end(reasonOf(error), error.code));
    started.once('close', () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
      end('the connection was closed');
    });
    if (check.kind === 'tcp') {
      started.once('connect', () => {
        end(null);
        (started as Socket).end();
        stop();
      });
    } else {
      started.once('response', (response: IncomingMessage) => {
        const { statusCode = 0 } = response;
        end(statusCode >= 200 && statusCode < 400 ? null : `status ${statusCode}`);
        readSome(response, stop);
      });
    }
  });
}

const connecting = (address: string): Socket =>
  connect({ host: bareHost(hostOf(address)), port: portOf(address) });

function asking(
  { kind, path }: Extract<Check, { readonly path: string }>,
  address: string,
  name: string,
): ClientRequest {
  const servername = bareHost(hostOf(name));
  const options = {
    host: bareHost(hostOf(address)),
    port: portOf(address),
    path,
    agent: false,
    headers: { host: name, 'user-agent': 'doozer-check' },
  };
  if (kind === 'http') return getHttp(options);
  // Skip verification: the certificate is usually for the service's public name, not for this
  // address.
  const tls = { rejectUnauthorized: false, ...(isIP(servername) === 0 && { servername }) };
  return getHttps({ ...options, ...tls });
}

/**
 * Reads the body to its end, up to a limit, so that the service does not see an aborted request.
 */
function readSome(response: IncomingMessage, stop: () => void): void {
  let left: number = limits.checkAnswerBytesMax;
  response.on('error', stop);
  response.on('data', (chunk: Buffer) => {
    left -= chunk.length;
    if (left < 0) stop();
  });
}

const reasonOf = ({ code = '', message }: NodeJS.ErrnoException): string =>
  networkReasons[code] ?? message;
