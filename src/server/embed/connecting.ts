import { intendedOption } from '../../base/index.ts';
import { type Client, connect } from '../../client/connect/index.ts';
import { formatUri } from '../../client/discovery/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { formatInlineAuthorities } from '../../io/tls/index.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import type { ClientOfNode } from './types.ts';

/** Returns the certificate files of a node, or the CAs of its authority in their place. */
function toClientTls({ tls }: EmbeddedNodeConfig): TlsFiles | false {
  if (tls === null || !('authority' in tls)) return tls ?? false;
  return { caFile: formatInlineAuthorities(tls.authority.trusted) };
}

/** Returns a URI for `addresses`, without a secret. Programs may look for `node.address` in it, with its brackets. */
export const formatNodeUri = (addresses: readonly string[], config: EmbeddedNodeConfig): string =>
  formatUri(addresses, toClientTls(config) || null).replace(/%5[BD]/g, decodeURIComponent);

/** Connects a client with the nodes' secret and certificates, unless `options` overrides them. */
export async function connectTo(
  addresses: readonly string[],
  config: EmbeddedNodeConfig,
  options: ClientOfNode,
): Promise<Client> {
  const { clusterName, secrets } = config;
  // Detects a misspelt `secret` option. Adding the nodes' secret as a default would hide the
  // mistake from `connect` and give the client write permission.
  const namesSecret = (name: string): boolean =>
    name !== 'secrets' && intendedOption(name, ['secret']) !== null;
  const hasOwnSecret = Object.keys(options ?? {}).some(namesSecret);
  const secret = hasOwnSecret ? {} : { secret: secrets.rw };
  return connect({ addresses, clusterName, ...secret, tls: toClientTls(config), ...options });
}
