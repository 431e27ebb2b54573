import { intendedOption } from '../../base/index.ts';
import { type Client, connect } from '../../client/connect/index.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import type { ClientOfNode } from './types.ts';

/** Returns a URI for `addresses`, without a secret. */
export function formatUri(addresses: readonly string[], { tls }: EmbeddedNodeConfig): string {
  const pairs = addresses.map((address) => `ca=${address}`);
  if (tls?.caFile !== undefined) pairs.push(`tlsca=${encodeURIComponent(tls.caFile)}`);
  return `${tls === null ? 'doozer' : 'doozers'}:?${pairs.join('&')}`;
}

/** Connects a client with the nodes' secret and certificates, unless `options` overrides them. */
export async function connectTo(
  addresses: readonly string[],
  { clusterName, secrets, tls }: EmbeddedNodeConfig,
  options: ClientOfNode,
): Promise<Client> {
  // Detects a misspelt `secret` option. Adding the nodes' secret as a default would hide the
  // mistake from `connect` and give the client write permission.
  const namesSecret = (name: string): boolean =>
    name !== 'secrets' && intendedOption(name, ['secret']) !== null;
  const hasOwnSecret = Object.keys(options ?? {}).some(namesSecret);
  const secret = hasOwnSecret ? {} : { secret: secrets.rw };
  return connect({ addresses, clusterName, ...secret, tls: tls ?? false, ...options });
}
