import type { IncomingMessage } from 'node:http';
import { type Head, hopName } from './head.ts';

/** Headers as Node takes them: names and values in turn, as they go over the wire. */
type Headers = string[];

/** Of one connection (RFC 9110, 7.6.1), or written anew: never passed on as they came. */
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
  // Some programs take it for a setting of their own (CVE-2016-5385).
  'proxy',
]);

/** As it is compared: many programs know no difference between "_" and "-" in it. */
function comparable(name: string): string {
  const lower = name.toLowerCase();
  return lower.includes('_') ? lower.replaceAll('_', '-') : lower;
}

/** Who asks, and for what: instances trust these, so that only the gateway may write them. */
const ofClient = /^(?:x-forwarded-.*|forwarded|x-real-ip)$/;

export type Origin = {
  readonly address: string;
  readonly isSecure: boolean;
  /** It is a proxy that was named: what it says of its own client is passed on. */
  readonly isTrusted: boolean;
};

/** What goes to an instance. */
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
  // Last, since Node writes a Content-Disposition behind a length in another encoding.
  if (body === 'chunked') {
    const { trailer } = headers;
    if (trailer !== undefined) out.push('Trailer', trailer);
    out.push('Transfer-Encoding', 'chunked');
  } else if (body !== 'none') out.push('Content-Length', String(body));
  else if (!bodiless.has(method)) out.push('Content-Length', '0');
  return out;
}

/** With all others Node sends a body in chunks, even if there is none. */
const bodiless = new Set(['GET', 'HEAD', 'OPTIONS', 'DELETE']);

const ofGateway = new Set(['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host']);

/** What goes back to the client. `mayTrail`: it takes a body in chunks, with headers behind it. */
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

/** Headers behind a body, but for those that change how a message is read. */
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

/** They decide who may do what, or where a request goes: too late behind the body (RFC 9110, 6.5.1). */
const ofHead = new Set([
  ...['host', 'authorization', 'cookie', 'set-cookie', 'expect', 'range', 'max-forwards'],
  ...['content-encoding', 'content-type', 'content-range', 'cache-control', 'cdn-loop'],
]);

/** Headers that count for one connection alone, by what `Connection` says of them. */
function namesIn(connection: string | undefined): ReadonlySet<string> | null {
  if (connection === undefined || /^(?:keep-alive|close|upgrade)$/i.test(connection)) return null;
  return new Set(connection.toLowerCase().split(/[\s,]+/));
}
