import type { Client } from '../../client/connect/index.ts';
import { connectThrough } from '../../client/connect/routed/index.ts';
import { formatUri } from '../../client/discovery/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { formatInlineAuthorities } from '../../io/tls/index.ts';
import { Cable } from './cable.ts';
import type { EmbeddedNodeConfig } from './messages.ts';
import type { ClientOfNode } from './types.ts';

const cableByClient = new WeakMap<Client, Cable>();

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
export async function connectTo(
  addresses: readonly string[],
  config: EmbeddedNodeConfig,
  options: ClientOfNode,
): Promise<Client> {
  const { clusterName, secrets } = config;
  const cable = new Cable();
  const all = { addresses, clusterName, secret: secrets.rw, tls: toClientTls(config), ...options };
  const client = await connectThrough(cable.wrapDial, all);
  cableByClient.set(client, cable);
  return client;
}

/** @throws TypeError unless the client comes from `connectTo`. */
export function getCable(client: Client): Cable {
  const cable = cableByClient.get(client);
  if (cable !== undefined) return cable;
  throw new TypeError(
    'Expected a client from the connect() method of the cluster or one of its nodes',
  );
}
