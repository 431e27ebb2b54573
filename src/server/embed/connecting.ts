import { type Client, connect } from '../../client/connect/index.ts';
import { formatUri } from '../../client/discovery/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { formatInlineAuthorities } from '../../io/tls/index.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import type { ClientOfNode } from './types.ts';

/** Returns the certificate files of a node, or the CAs of its authority in their place. */
function toClientTls({ tls }: EmbeddedNodeConfig): TlsFiles | false {
  if (tls === null) return false;
  if (!('authority' in tls)) {
    const own = 'certFile' in tls && { certFile: tls.certFile, keyFile: tls.keyFile };
    return { ...own, ...(tls.caFile !== undefined && { caFile: tls.caFile }) };
  }
  return { caFile: formatInlineAuthorities(tls.authority.trusted) };
}

/** Returns a URI for `addresses`, without a secret. Programs may look for `node.address` in it, with its brackets. */
export const formatNodeUri = (addresses: readonly string[], config: EmbeddedNodeConfig): string =>
  formatUri(addresses, toClientTls(config) || null).replace(/%5[BD]/g, decodeURIComponent);

/** Connects a client with the nodes' secret and certificates, unless `options` overrides them. */
export function connectTo(
  addresses: readonly string[],
  config: EmbeddedNodeConfig,
  options: ClientOfNode,
): Promise<Client> {
  const { clusterName, secrets } = config;
  return connect({
    addresses,
    clusterName,
    secret: secrets.rw,
    tls: toClientTls(config),
    ...options,
  });
}
