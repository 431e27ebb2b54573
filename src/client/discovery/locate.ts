import { ClusterError, decodeUtf8 } from '../../base/index.ts';
import { nameServiceDirectory, parsePath } from '../../core/paths/index.ts';
import type { CallOptions, Client } from '../index.ts';
import { parseAddress } from './address.ts';

/**
 * Returns the addresses that the cluster `name` has announced in the boot cluster, as of one
 * revision.
 *
 * @throws ERR_UNREACHABLE if no such cluster is announced; ERR_CANCELLED if the signal is aborted;
 * any read error.
 */
export async function locateCluster(
  boot: Client,
  name: string,
  options: CallOptions = {},
): Promise<string[]> {
  const addresses = new Set<string>();
  const directory = name.includes('/') ? null : parsePath(`${nameServiceDirectory}/${name}`);
  if (directory === null) {
    throw new ClusterError(
      'ERR_UNREACHABLE',
      `${JSON.stringify(name)} is not a valid cluster name`,
    );
  }
  for await (const { body } of boot.walk(`${directory}/*`, options)) {
    const address = parseAddress(decodeUtf8(body));
    if (address !== null) addresses.add(address);
  }
  if (addresses.size > 0) return [...addresses];
  throw new NotAnnouncedError(name);
}

/** The boot cluster responded, but lists no node of the requested cluster. */
export class NotAnnouncedError extends ClusterError {
  constructor(clusterName: string) {
    super('ERR_UNREACHABLE', `No cluster "${clusterName}" is announced in the boot cluster`);
  }
}
