import type { IncomingMessage } from 'node:http';
import { type Head, hopName } from './head.ts';

/** Alternating names and values, in wire order. */
type Headers = string[];

/** Headers that are hop-by-hop (RFC 9110, 7.6.1) or regenerated, and therefore never copied. */
const ofConnection = new Set([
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
function comparable(name: string): string {
  const lower = name.toLowerCase();
  return lower.includes('_') ? lower.replaceAll('_', '-') : lower;
}

/**
 * Headers that identify the original client and request. Instances trust them, so only the gateway
 * may set them.
 */
const ofClient = /^(?:x-forwarded-.*|forwarded|x-real-ip)$/;

export type Origin = {
  readonly address: string;
  readonly isSecure: boolean;
  /** The peer is a trusted proxy, so its forwarding headers are passed on. */
  readonly isTrusted: boolean;
};

/** Returns the request headers to send to an instance. */
export function headersForward(
  { headers, method = '', rawHeaders }: IncomingMessage,
  { authority, body }: Head,
  origin: Origin,
  upgrade: string | null,
): Headers {
  const named = namesIn(headers.connection);
  const out: Headers = ['Host', authority];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = comparable(name);
    if (lower === 'host' || lower === 'cdn-loop') continue;
    if (ofConnection.has(lower) || named?.has(lower)) continue;
    if (ofClient.test(lower) && !(origin.isTrusted && !ofGateway.has(lower))) continue;
    out.push(name, rawHeaders[i + 1] ?? '');
  }
  const said = (name: string): string | undefined =>
    origin.isTrusted ? headers[name]?.toString() : undefined;
  const before = said('x-forwarded-for');
  out.push('X-Forwarded-For', before ? `${before}, ${origin.address}` : origin.address);
  out.push('X-Forwarded-Proto', said('x-forwarded-proto') ?? (origin.isSecure ? 'https' : 'http'));
  out.push('X-Forwarded-Host', said('x-forwarded-host') ?? authority);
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
  else if (!bodiless.has(method)) out.push('Content-Length', '0');
  return out;
}

/** For any other method, Node uses chunked encoding even if the request has no body. */
const bodiless = new Set(['GET', 'HEAD', 'OPTIONS', 'DELETE']);

const ofGateway = new Set(['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host']);

/**
 * Returns the response headers to send to the client. `mayTrail` is true if the response can carry
 * trailers.
 */
export function headersBack(answer: IncomingMessage, mayTrail: boolean): Headers {
  const { headers, rawHeaders } = answer;
  const named = namesIn(headers.connection);
  const out: Headers = [];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = name.toLowerCase();
    if (ofConnection.has(lower) || named?.has(lower)) continue;
    out.push(name, rawHeaders[i + 1] ?? '');
  }
  const length = headers['content-length'];
  if (mayTrail && headers.trailer !== undefined && headers['transfer-encoding'] !== undefined) {
    out.push('Trailer', headers.trailer, 'Transfer-Encoding', 'chunked');
  } else if (length !== undefined) out.push('Content-Length', length);
  return out;
}

/** Returns a message's trailers, except those that would change how the message is interpreted. */
export function trailersOf({ rawTrailers }: IncomingMessage): [string, string][] {
  const out: [string, string][] = [];
  for (let i = 0; i < rawTrailers.length; i += 2) {
    const name = rawTrailers[i] ?? '';
    const lower = comparable(name);
    const isOfHead = ofConnection.has(lower) || ofClient.test(lower) || ofHead.has(lower);
    if (!isOfHead) out.push([name, rawTrailers[i + 1] ?? '']);
  }
  return out;
}

/**
 * Fields that affect authorisation, routing or content handling, and are not allowed as trailers
 * (RFC 9110, 6.5.1).
 */
const ofHead = new Set([
  ...['host', 'authorization', 'cookie', 'set-cookie', 'expect', 'range', 'max-forwards'],
  ...['content-encoding', 'content-type', 'content-range', 'cache-control', 'cdn-loop'],
]);

/** Returns the additional hop-by-hop headers that `Connection` lists, or `null`. */
function namesIn(connection: string | undefined): ReadonlySet<string> | null {
  if (connection === undefined || /^(?:keep-alive|close|upgrade)$/i.test(connection)) return null;
  return new Set(connection.toLowerCase().split(/[\s,]+/));
}
