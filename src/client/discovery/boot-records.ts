// Reads a boot cluster's records of a cluster: /ctl/ns, /ctl/kept and /ctl/boot.
import { decodeUtf8 } from '../../base/index.ts';
import { bootFile, dataHoldersDirectory, nameServiceClusterPath } from '../../core/paths/index.ts';
import type { CallOptions, Client } from '../index.ts';
import { parseAddress } from './address.ts';

/** The client methods that are used on a boot cluster. */
export type BootClient = Pick<Client, 'revision' | 'walk' | 'get' | 'transact' | 'grant'>;

/** The record of one node. */
export type BootRecord = {
  readonly path: string;
  /** The node id, which is the file's name. */
  readonly nodeId: string;
  /** host:port, or `null` if the body is not a valid address. */
  readonly address: string | null;
  /** Written by a node that has data; `null` until then. */
  readonly clusterId: string | null;
  /** The revision of the file's last write. */
  readonly revision: number;
  /** True if the file is attached to a lease, and so expires automatically. */
  readonly isLeased: boolean;
};

/** All records of a cluster, as of one revision. */
export type BootRecords = {
  /** The running voters. */
  readonly runningVoters: readonly BootRecord[];
  /**
   * The nodes whose data directories contain the cluster's data, whether they are running or not.
   */
  readonly nodesWithData: readonly BootRecord[];
  /** The node that is bootstrapping the cluster, or that did so and is still running. */
  readonly bootstrapNode: { readonly id: string; readonly isLeased: boolean } | null;
};

/** Reads the current records of the cluster `name`. @throws Any read error. */
export async function readBootRecords(
  client: BootClient,
  name: string,
  options: CallOptions = {},
): Promise<BootRecords> {
  const at = { ...options, revision: await client.revision(options) };
  const runningVoters = await readRecords(client, nameServiceClusterPath(name), at);
  const nodesWithData = await readRecords(client, dataHoldersDirectory(name), at);
  const boot = await client.get(bootFile(name), at);
  const bootstrapNode = boot && { id: decodeUtf8(boot.body).trim(), isLeased: boot.lease !== 0 };
  return { runningVoters, nodesWithData, bootstrapNode };
}

async function readRecords(
  client: BootClient,
  directory: string,
  at: CallOptions & { readonly revision: number },
): Promise<BootRecord[]> {
  const entries: BootRecord[] = [];
  for await (const { body, revision, lease, path } of client.walk(`${directory}/*`, at)) {
    const [address = '', clusterId = null] = decodeUtf8(body).trim().split(/\s+/);
    entries.push({
      path,
      nodeId: path.slice(directory.length + 1),
      address: parseAddress(address),
      clusterId,
      revision,
      isLeased: lease !== 0,
    });
  }
  return entries;
}
