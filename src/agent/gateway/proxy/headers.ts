import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { hopName, type RequestHead } from './head.ts';
import type { InstanceResponse } from './response-parser.ts';
import { portOfAuthority } from './route-options.ts';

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

/** Headers in which proxies list client addresses, besides `Forwarded`. */
export const addressHeaders = [
  'x-forwarded-for',
  'x-real-ip',
  'x-client-ip',
  'true-client-ip',
  'cf-connecting-ip',
];
const proxyHeader = /^(?:x-forwarded-.*|forwarded|via|cdn-loop)$/;

/** Returns true if the headers show that a proxy has forwarded the request. */
export const isForwarded = (headers: IncomingHttpHeaders): boolean =>
  Object.keys(headers).some((name) => proxyHeader.test(name) || addressHeaders.includes(name));

export type RequestOrigin = {
  readonly address: string;
  readonly isSecure: boolean;
  /** The peer is a trusted proxy, so its forwarding headers are passed on. */
  readonly isTrusted: boolean;
};

/** Returns true if the client used HTTPS, to this gateway or to a trusted proxy in front of it. */
export function usesHttps({ headers }: IncomingMessage, origin: RequestOrigin): boolean {
  const forwarded = origin.isTrusted ? headers['x-forwarded-proto'] : undefined;
  return forwarded === undefined ? origin.isSecure : /^(?:https|wss)\b/i.test(String(forwarded));
}

/**
 * Returns the request line and headers to send to an instance, as Latin-1. Node's parser has
 * verified that no part contains a line break.
 */
export function formatRequestHead(
  request: IncomingMessage,
  head: RequestHead,
  authority: string,
  origin: RequestOrigin,
  { keepAlive, upgrade }: { readonly keepAlive: boolean; readonly upgrade: string | null },
): string {
  const { headers, method = '', rawHeaders } = request;
  const { bodyFraming, maxForwards } = head;
  const named = parseConnectionHeader(headers.connection);
  let out = `${method} ${head.target} HTTP/1.1\r\nHost: ${authority}\r\n`;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = normalizeHeaderName(name);
    if (regeneratedHeaders.has(lower) || hopByHopHeaders.has(lower) || named?.has(lower)) continue;
    if (!origin.isTrusted && forwardingHeader.test(lower)) continue;
    const isCounted = maxForwards !== null && lower === 'max-forwards';
    out += `${name}: ${isCounted ? maxForwards - 1 : rawHeaders[i + 1]}\r\n`;
  }
  out += formatForwardingHeaders(request, head, authority, origin);
  if (headers['te'] !== undefined && /\btrailers\b/i.test(String(headers['te']))) {
    out += 'TE: trailers\r\n';
  }
  if (upgrade === null) out += `Connection: ${keepAlive ? 'keep-alive' : 'close'}\r\n`;
  else out += `Connection: Upgrade\r\nUpgrade: ${upgrade}\r\n`;
  if (bodyFraming === 'chunked') {
    if (headers.trailer !== undefined) out += `Trailer: ${headers.trailer}\r\n`;
    out += 'Transfer-Encoding: chunked\r\n';
  } else if (bodyFraming !== 'none') out += `Content-Length: ${bodyFraming}\r\n`;
  else if (!bodilessMethods.has(method)) out += 'Content-Length: 0\r\n';
  return `${out}\r\n`;
}

function formatForwardingHeaders(
  request: IncomingMessage,
  { strippedPrefix }: RequestHead,
  authority: string,
  origin: RequestOrigin,
): string {
  const { headers, httpVersion } = request;
  const trusted = origin.isTrusted ? headers : noHeaders;
  const host = String(trusted['x-forwarded-host'] ?? authority);
  const port =
    trusted['x-forwarded-port'] ?? portOfAuthority(host) ?? (usesHttps(request, origin) ? 443 : 80);
  const prefix = `${trusted['x-forwarded-prefix'] ?? ''}${strippedPrefix}`;
  return (
    `X-Forwarded-For: ${appendItem(trusted['x-forwarded-for'], origin.address)}\r\n` +
    `X-Forwarded-Proto: ${trusted['x-forwarded-proto'] ?? (origin.isSecure ? 'https' : 'http')}\r\n` +
    `X-Forwarded-Host: ${host}\r\nX-Forwarded-Port: ${port}\r\n` +
    (prefix === '' ? '' : `X-Forwarded-Prefix: ${prefix}\r\n`) +
    `Via: ${appendItem(headers['via'], `${httpVersion} ${hopName}`)}\r\n` +
    `CDN-Loop: ${appendItem(headers['cdn-loop'], hopName)}\r\n`
  );
}

const noHeaders: IncomingHttpHeaders = {};

const appendItem = (list: string | string[] | undefined, item: string): string =>
  list ? `${list}, ${item}` : item;

/** Some servers require a length for any other method, even if the request has no body. */
const bodilessMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'DELETE']);

const regeneratedHeaders = new Set([
  ...['host', 'cdn-loop', 'via', 'x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host'],
  ...['x-forwarded-port', 'x-forwarded-prefix'],
]);

/** Returns the end-to-end headers of a response, without those that frame its body. */
export function clientResponseHeaders({
  rawHeaders,
  connectionOptions,
}: InstanceResponse): RawHeaders {
  const named = connectionOptions.length > 1 ? new Set(connectionOptions) : null;
  const out: RawHeaders = [];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? '';
    const lower = name.toLowerCase();
    if (hopByHopHeaders.has(lower) || lower === connectionOptions[0] || named?.has(lower)) continue;
    out.push(name, rawHeaders[i + 1] ?? '');
  }
  return out;
}

/** Formats a 1xx response for the client, as Latin-1. */
export function formatResponseHead(answer: InstanceResponse, more: RawHeaders): string {
  const headers = [...clientResponseHeaders(answer), ...more];
  let text = `HTTP/1.1 ${answer.status} ${answer.reasonPhrase}\r\n`;
  for (let i = 0; i < headers.length; i += 2) text += `${headers[i]}: ${headers[i + 1]}\r\n`;
  return `${text}\r\n`;
}

/** Returns a message's trailers, except those that would change how the message is interpreted. */
export function filterTrailers(rawTrailers: readonly string[]): [string, string][] {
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
