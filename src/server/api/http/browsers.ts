import type { IncomingMessage } from 'node:http';
import {
  getAdvice,
  isClaimableHostName,
  isLocalHostName,
  type ServerProgram,
  toHostName,
} from '../../../base/index.ts';
import { Problem } from './problem.ts';
import { authChallengeHeaders } from './session.ts';

/** Decides which host names a request without a secret may use at one port. */
export type HostRules = {
  /** Host names of this node. */
  readonly hosts: readonly string[];
  /** True if the port listens on loopback, so that the local network must not reach it. */
  readonly isOnLoopback?: boolean;
};

/** The origins and host names that the operator allows in addition to the safe defaults. */
export type BrowserRules = HostRules & {
  readonly program?: ServerProgram | undefined;
  /** Origins whose pages may send requests, such as `https://app.example`. */
  readonly origins: readonly string[];
  /**
   * The port of this node's web view, whose pages may send requests, or `null` if it is disabled.
   */
  readonly webPort: () => number | null;
};

/**
 * Checks the `Origin` header, because a browser lets any page send requests to any host.
 * Same-origin pages pass. The web view and the configured origins also pass, and get CORS headers.
 *
 * @throws Problem for any other origin.
 */
export function checkOrigin(
  { headers }: Pick<IncomingMessage, 'headers'>,
  response: { setHeader(name: string, value: string): void },
  host: string,
  { origins, program, webPort }: BrowserRules,
): void {
  const { origin } = headers;
  if (origin === undefined) return;
  const from = URL.canParse(origin) ? new URL(origin) : null;
  const own = host.toLowerCase();
  if (from?.host === own) return;
  const isWebView =
    from?.hostname === stripPort(own) && from.port !== '' && Number(from.port) === webPort();
  if (!isWebView && !origins.includes(origin)) {
    const reason = `origin ${origin.slice(0, 200)} may not access ${own || 'this node'}`;
    const hint = `to allow it, start the nodes with ${getAdvice(program).option('allow-origin')}`;
    throw new Problem('ERR_ACCESS_DENIED', `Refused: ${reason}; ${hint}`);
  }
  response.setHeader('access-control-allow-origin', origin);
  response.setHeader('access-control-allow-credentials', 'true');
  response.setHeader(
    'access-control-expose-headers',
    'etag, doozer-id, doozer-by, doozer-age-ms, doozer-left-ms, doozer-change',
  );
  response.setHeader('vary', 'origin');
}

const stripPort = (host: string): string => host.replace(/:[0-9]*$/, '');

/** Returns why a request without a secret may not use `host`, or `null` if it may. This prevents DNS rebinding. */
export function getHostRefusal(
  host: string,
  { hosts, isOnLoopback }: HostRules,
  option = '--allow-host',
): string | null {
  const name = toHostName(host);
  if (hosts.includes(name) || hosts.includes('*')) return null;
  if (isLocalHostName(host) && !(isOnLoopback && isClaimableHostName(host))) return null;
  const reason = `host name "${name.slice(0, 200)}" is not allowed without a secret`;
  return `Refused: ${reason}; to allow it, start the nodes with ${option}`;
}

/**
 * Checks the host name of a request without a secret. Only configured names and names that an
 * attacker cannot register pass (see `isLocalHostName`).
 *
 * @throws Problem for any other name, with an authentication challenge if the cluster has a secret.
 */
export function checkHost(host: string, rules: HostRules, guarded: boolean): void {
  const refusal = getHostRefusal(host, rules);
  if (refusal === null) return;
  const options = guarded ? { status: 401, headers: authChallengeHeaders } : {};
  throw new Problem('ERR_ACCESS_DENIED', refusal, options);
}
