import type { IncomingMessage } from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import { formatResponseHead } from './headers.ts';
import { fieldValue, type InstanceResponse } from './response-parser.ts';

/** A client's request to switch protocols. */
export type Upgrade = {
  readonly protocol: string;
  /** Connects client and instance. `first` contains the instance's bytes after its 101 response. */
  readonly connectSockets: (
    answer: InstanceResponse,
    cookie: string | null,
    instance: Duplex,
    first: Buffer,
  ) => void;
};

/**
 * Returns the protocol that a request wants to upgrade to, or `null` if the upgrade cannot be
 * forwarded. Such a request is served as plain HTTP/1.1, which RFC 9110, 7.8 allows. Java's client
 * and `curl --http2` offer HTTP/2 with every request.
 */
export function requestedUpgrade({ headers, httpVersion }: IncomingMessage): string | null {
  const { upgrade } = headers;
  const isChunked = headers['transfer-encoding'] !== undefined;
  if (upgrade === undefined || isChunked || httpVersion !== '1.1') return null;
  return /\bh2c\b|\btls\b/i.test(upgrade) ? null : upgrade;
}

/** Forwards the instance's 101 response, then pipes bytes in both directions. */
export function completeUpgrade(
  client: Duplex,
  ...[answer, cookie, instance, first]: Parameters<Upgrade['connectSockets']>
): void {
  const more = ['Connection', 'Upgrade', 'Upgrade', fieldValue(answer.rawHeaders, 'upgrade') ?? ''];
  if (cookie !== null) more.push('Set-Cookie', cookie);
  client.write(Buffer.concat([Buffer.from(formatResponseHead(answer, more), 'latin1'), first]));
  // Together with Node's own listeners, two pipelines exceed the threshold of its leak warning.
  client.setMaxListeners(20);
  pipeline(client, instance, () => {});
  pipeline(instance, client, () => {});
}
