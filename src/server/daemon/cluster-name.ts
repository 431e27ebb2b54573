import { decodeUtf8 } from '../../base/index.ts';
import { connectByRoutes } from '../../client/connect/routed/index.ts';
import { clusterNameFile } from '../../core/paths/index.ts';
import { openDisk } from '../../io/system/index.ts';
import { readIdentity } from '../wal/index.ts';
import type { DaemonOptions } from './options.ts';
import type { PeerNetwork } from './peers/peer-network.ts';

/**
 * Returns the name in the data directory, or that of the cluster to join, or else the configured one.
 *
 * @throws ClusterError if the cluster to join does not respond.
 */
export async function findClusterName(
  { attach, clusterName, dataDirectory, secrets }: DaemonOptions,
  peers: PeerNetwork,
): Promise<string> {
  // Recovery reports or repairs a damaged directory later.
  const identity =
    dataDirectory === null
      ? null
      : await openDisk(dataDirectory)
          .then(readIdentity)
          .catch(() => null);
  if (identity !== null) return identity.clusterName;
  if (attach.length === 0) return clusterName;
  await using client = await connectByRoutes((address) => peers.listRoutes(address, 'client'), {
    addresses: attach,
    secret: secrets.rw,
    client: 'doozerd',
    sessionLengthMs: null,
  });
  const file = await client.get(clusterNameFile);
  return file === null ? clusterName : decodeUtf8(file.body);
}
