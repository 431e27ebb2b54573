import type { IncomingMessage } from 'node:http';
import { hopName, type RequestHead } from './head.ts';

/** Alternating names and values, in wire order. */
type RawHeaders = string[];

/** Headers that are hop-by-hop (RFC 9110, 7.6.1) or regenerated, and therefore never copied. */
const hopByHopHeaders = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'proxy-authenticate',
  'proxy-authorization',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'content-length',
  // Some programs use it as their HTTP_PROXY setting (CVE-2016-5385).
  'proxy',
]);

/** Normalises a header name for comparison. Many programs treat "_" and "-" in a name as equal. */
function normalizeHeaderName(name: string): string {
  const lower = name.toLowerCase();
  return lower.includes('_') ? lower.replaceAll('_', '-') : lower;
}

/**
 * Headers that identify the original client and request. Instances trust them, so only the gateway
 * may set them.
 */
const forwardingHeader = /^(?:x-forwarded-.*|forwarded|x-real-ip)$/;

export type RequestOrigin = {
  readonly address: string;
  readonly isSecure: boolean;
  /** The peer is a trusted proxy, so its forwarding headers are passed on. */
  readonly isTrusted: boolean;
};

/** Returns the request headers to send to an instance. */
export function upstreamRequestHeaders(
  { headers, method = '', rawHeaders }: IncomingMessage,
  { authority, body }: RequestHead,
  origin: RequestOrigin,
  upgrade: string | null,
): RawHeaders {
  const named = parseConnectionHeader(headers.connection);
  const out: RawHeaders = ['Host', authority];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = normalizeHeaderName(name);
    if (lower === 'host' || lower === 'cdn-loop') continue;
    if (hopByHopHeaders.has(lower) || named?.has(lower)) continue;
    if (forwardingHeader.test(lower) && !(origin.isTrusted && !regeneratedHeaders.has(lower)))
      continue;
    out.push(name, rawHeaders[i + 1] ?? '');
  }
  const trustedValue = (name: string): string | undefined =>
    origin.isTrusted ? headers[name]?.toString() : undefined;
  const before = trustedValue('x-forwarded-for');
  out.push('X-Forwarded-For', before ? `${before}, ${origin.address}` : origin.address);
  out.push(
    'X-Forwarded-Proto',
    trustedValue('x-forwarded-proto') ?? (origin.isSecure ? 'https' : 'http'),
  );
  out.push('X-Forwarded-Host', trustedValue('x-forwarded-host') ?? authority);
  const hops = headers['cdn-loop'];
  out.push('CDN-Loop', hops ? `${hops}, ${hopName}` : hopName);
  if (/\btrailers\b/i.test(headers['te']?.toString() ?? '')) out.push('TE', 'trailers');
  if (upgrade !== null) out.push('Connection', 'Upgrade', 'Upgrade', upgrade);
  // These come last, because Node changes the encoding of a Content-Disposition that follows
  // Content-Length.
  if (body === 'chunked') {
    const { trailer } = headers;
    if (trailer !== undefined) out.push('Trailer', trailer);
    out.push('Transfer-Encoding', 'chunked');
  } else if (body !== 'none') out.push('Content-Length', String(body));
  else if (!bodilessMethods.has(method)) out.push('Content-Length', '0');
  return out;
}

/** For any other method, Node uses chunked encoding even if the request has no body. */
const bodilessMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'DELETE']);

const regeneratedHeaders = new Set(['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host']);

/**
 * Returns the response headers to send to the client. `mayTrail` is true if the response can carry
 * trailers.
 */
export function clientResponseHeaders(answer: IncomingMessage, mayTrail: boolean): RawHeaders {
  const { headers, rawHeaders } = answer;
  const named = parseConnectionHeader(headers.connection);
  const out: RawHeaders = [];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = name.toLowerCase();
    if (hopByHopHeaders.has(lower) || named?.has(lower)) continue;
    out.push(name, rawHeaders[i + 1] ?? '');
  }
  const length = headers['content-length'];
  if (mayTrail && headers.trailer !== undefined && headers['transfer-encoding'] !== undefined) {
    out.push('Trailer', headers.trailer, 'Transfer-Encoding', 'chunked');
  } else if (length !== undefined) out.push('Content-Length', length);
  return out;
}

/** Returns a message's trailers, except those that would change how the message is interpreted. */
export function filterTrailers({ rawTrailers }: IncomingMessage): [string, string][] {
  const out: [string, string][] = [];
  for (let i = 0; i < rawTrailers.length; i += 2) {
    const name = rawTrailers[i] ?? '';
    const lower = normalizeHeaderName(name);
    const isForbidden =
      hopByHopHeaders.has(lower) || forwardingHeader.test(lower) || forbiddenTrailers.has(lower);
    if (!isForbidden) out.push([name, rawTrailers[i + 1] ?? '']);
  }
  return out;
}

/**
 * Fields that affect authorisation, routing or content handling, and are not allowed as trailers
 * (RFC 9110, 6.5.1).
 */
const forbiddenTrailers = new Set([
  ...['host', 'authorization', 'cookie', 'set-cookie', 'expect', 'range', 'max-forwards'],
  ...['content-encoding', 'content-type', 'content-range', 'cache-control', 'cdn-loop'],
]);

/** Returns the additional hop-by-hop headers that `Connection` lists, or `null`. */
function parseConnectionHeader(connection: string | undefined): ReadonlySet<string> | null {
  if (connection === undefined || /^(?:keep-alive|close|upgrade)$/i.test(connection)) return null;
  return new Set(connection.toLowerCase().split(/[\s,]+/));
}
