import type { IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import { normaliseRouteHost, normaliseRoutePath } from '../../../core/services/index.ts';

/** A validated, unambiguous request line and headers. */
export type RequestHead = {
  /**
   * The host and path used for routing. The host has no port, and is `''` if the request names
   * none.
   */
  readonly host: string;
  readonly path: string;
  /** The request target that is sent to the instance. */
  readonly target: string;
  readonly authority: string;
  readonly bodyFraming: 'none' | 'chunked' | number;
  /** The value of Max-Forwards, which applies only to OPTIONS (RFC 9110, 7.6.2). */
  readonly maxForwards: number | null;
  /** The route prefix that was removed from `target`, or `''`. */
  readonly strippedPrefix: string;
};

/** A response from the gateway itself. `text` is human-readable and never echoes client input. */
export type ProxyRejection = {
  readonly status: number;
  readonly text: string;
  readonly location?: string;
};

export const isProxyRejection = (result: RequestHead | ProxyRejection): result is ProxyRejection =>
  'status' in result;

const badRequest = (text: string): ProxyRejection => ({ status: 400, text });

/** An RFC 3986 authority without userinfo. */
const authorityForm = /^(?:\[[0-9a-f:.]+\]|[\w.~!$&'()*+,;=%-]*)(?::[0-9]{0,5})?$/i;

/** The groups cannot overlap, so a failed match takes linear time. */
const absoluteForm = /^https?:\/\/([^/?#]+)([/?#].*|)$/i;

/**
 * Validates a request. Node's parser already rejects ambiguous framing; this covers the remaining
 * ambiguities.
 */
export function parseRequestHead(request: IncomingMessage): RequestHead | ProxyRejection {
  const { headers, httpVersion, method, rawHeaders, url = '' } = request;
  if (httpVersion !== '1.1' && httpVersion !== '1.0') {
    return { status: 505, text: 'This gateway supports only HTTP/1.1 and HTTP/1.0.' };
  }
  if (method === 'TRACE') return { status: 405, text: 'TRACE is not supported.' };
  let hosts = 0;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    if (name.length === 4 && name.toLowerCase() === 'host') hosts++;
  }
  if (hosts > 1) return badRequest('The request has more than one Host header.');
  if (hosts === 0 && httpVersion === '1.1') return badRequest('The request has no Host header.');
  const coding = headers['transfer-encoding'];
  if (coding !== undefined && (coding.toLowerCase() !== 'chunked' || httpVersion === '1.0')) {
    return badRequest('The only supported transfer coding is "chunked", which requires HTTP/1.1.');
  }
  const hops = headers['cdn-loop']?.toString();
  if (hops !== undefined && hops.split(hopName).length > limits.proxyHopsMax) {
    return {
      status: 508,
      text: 'Forwarding loop detected. Is a gateway registered as a service?',
    };
  }
  const length = Number(headers['content-length'] ?? 0);
  const body = coding === undefined ? length || 'none' : 'chunked';
  if (!Number.isSafeInteger(length)) return badRequest('The Content-Length is too large.');
  const isOptions = method === 'OPTIONS';
  const forwards = isOptions ? String(headers['max-forwards']) : '';
  const maxForwards = /^[0-9]{1,15}$/.test(forwards) ? Number(forwards) : null;
  return parseRequestTarget(url, headers.host ?? '', isOptions, body, maxForwards);
}

/** Each gateway adds it to the headers Via and CDN-Loop (RFC 8586). */
export const hopName = 'doozer-gateway';

function parseRequestTarget(
  url: string,
  hostHeader: string,
  isOptions: boolean,
  bodyFraming: RequestHead['bodyFraming'],
  maxForwards: number | null,
): RequestHead | ProxyRejection {
  // The host of an absolute-form target overrides the Host header (RFC 9112, 3.2.2).
  const [, named, rest] = (!url.startsWith('/') && absoluteForm.exec(url)) || [];
  const authority = named ?? hostHeader;
  if (!authorityForm.test(authority)) return badRequest('The host is not a valid name or address.');
  const target = rest === undefined ? url : rest.startsWith('/') ? rest : `/${rest}`;
  const isAsteriskForm = target === '*' && isOptions;
  if ((!target.startsWith('/') && !isAsteriskForm) || /[^!-~\x80-\xff]|#/.test(target)) {
    return badRequest('The request target is not a path.');
  }
  const path = normaliseRoutePath(isAsteriskForm ? '/' : target);
  if (path === null) {
    return badRequest(
      'The path contains "." or ".." segments. Resolve them before sending the request.',
    );
  }
  const host = normaliseRouteHost(authority) ?? '';
  return { host, path, target, authority, bodyFraming, maxForwards, strippedPrefix: '' };
}
