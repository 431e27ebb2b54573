import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AccessEntry } from './access-log.ts';
import type { Exchange } from './exchange.ts';
import type { RequestOrigin } from './headers.ts';
import type { ProxiedService } from './services.ts';
import type { Upgrade } from './upgrade.ts';

/** A client's request, from its arrival to the end of its response. */
export type OpenRequest = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly origin: RequestOrigin;
  readonly upgrade: Upgrade | null;
  readonly startMs: number;
  /** These are `null` until the request has been routed. */
  service: ProxiedService | null;
  exchange: Exchange | null;
};

export function toAccessEntry(
  { exchange, origin, request, response, service, startMs }: OpenRequest,
  status: number | null,
  nowMs: number,
): AccessEntry {
  const { headers } = request;
  return {
    time: new Date().toISOString(),
    client: origin.address,
    forwardedFor: (origin.isTrusted && headers['x-forwarded-for']?.toString()) || null,
    scheme: origin.isSecure ? 'https' : 'http',
    method: request.method ?? null,
    host: headers.host ?? null,
    target: request.url ?? null,
    status,
    complete: response.writableEnded || status === 101,
    bytes: exchange?.responseBytes ?? 0,
    ms: Math.round((nowMs - startMs) * 10) / 10,
    service: service?.name ?? null,
    instance: exchange?.address ?? null,
    referer: headers.referer ?? null,
    userAgent: headers['user-agent'] ?? null,
  };
}
