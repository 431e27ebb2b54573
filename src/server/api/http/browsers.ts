import type { IncomingMessage, ServerResponse } from 'node:http';
import { isOwnHost } from '../../../base/index.ts';
import { Problem } from './problem.ts';
import { challenge } from './session.ts';

/** What an operator allows, beyond what is safe anywhere. */
export type BrowserRules = {
  /** Whose pages may ask: `https://app.example`. */
  readonly origins: readonly string[];
  /** Names under which this node is reached. */
  readonly hosts: readonly string[];
  /** Port of this node's web view, whose pages may ask; `null`: there is none. */
  readonly webPort: () => number | null;
};

/**
 * Browsers let any page send requests anywhere, and say where it is from. Pages of this very host may ask, and those that
 * were allowed; these are told that they may read the answer.
 *
 * @throws Problem for all others.
 */
export function checkOrigin(
  { headers }: IncomingMessage,
  response: ServerResponse,
  host: string,
  { origins, webPort }: BrowserRules,
): void {
  const { origin } = headers;
  if (origin === undefined) return;
  const from = URL.canParse(origin) ? new URL(origin) : null;
  const own = host.toLowerCase();
  if (from?.host === own) return;
  const isWebView =
    from?.hostname === nameIn(own) && from.port !== '' && Number(from.port) === webPort();
  if (!isWebView && !origins.includes(origin)) {
    const why = `a page of ${origin.slice(0, 200)} may not ask ${own || 'this node'}`;
    const next = 'if it should, start the nodes with -origin';
    throw new Problem('ERR_ACCESS_DENIED', `Refused: ${why}; ${next}`);
  }
  response.setHeader('access-control-allow-origin', origin);
  response.setHeader('access-control-allow-credentials', 'true');
  response.setHeader('access-control-expose-headers', 'etag, doozer-id, doozer-by, doozer-age-ms');
  response.setHeader('vary', 'origin');
}

const nameIn = (host: string): string => host.replace(/:[0-9]*$/, '');

/** Returns why a request without a secret may not use `host`, or `null` if it may. This prevents DNS rebinding. */
export function hostRefusal(host: string, allowed: readonly string[]): string | null {
  const name = nameIn(host.toLowerCase()).replace(/\.$/, '');
  if (isOwnHost(host) || allowed.includes(name)) return null;
  const why = `without a secret this node is not called "${name.slice(0, 200)}"`;
  return `Refused: ${why}; if it is, start the nodes with -host`;
}

/**
 * Without a secret only pages of hosts that strangers cannot have may ask; see `isOwnHost`.
 *
 * @throws Problem for all others, who are asked for a secret where there is one.
 */
export function checkHost(host: string, { hosts }: BrowserRules, guarded: boolean): void {
  const refusal = hostRefusal(host, hosts);
  if (refusal === null) return;
  const told = guarded ? { status: 401, headers: challenge } : {};
  throw new Problem('ERR_ACCESS_DENIED', refusal, told);
}
