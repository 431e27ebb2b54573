// Reads snapshots, leases and the state of the users from a cluster.
import { closeSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { errorMessage, formatByteSize, type ProgressReporter } from '../../base/index.ts';
import { EtcdSnapshotReader, grpcCodes } from '../../protocol/etcd/index.ts';
import { GrpcError, MirrorError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { forEachConcurrently } from './import/for-each.ts';
import { SnapshotFile } from './import/snapshot-file.ts';
import { openTemporaryFile } from './temporary-file.ts';

export const callsInFlightMax = 64;
const snapshotSilenceMs = 60_000;

/** The version of a cluster that has never had a user or role. */
export const noUsers = 'none';

export const isAuthEnabled = (authVersion: string): boolean => authVersion.endsWith(' on');

/** Returns a text that changes whenever the users or roles do. */
export async function readAuthVersion(etcd: EtcdClient): Promise<string> {
  try {
    const { authRevision, enabled } = await etcd.call('authStatus');
    return enabled || authRevision > 1 ? `${authRevision} ${enabled ? 'on' : 'off'}` : noUsers;
  } catch (error) {
    if (!(error instanceof GrpcError) || error.code !== grpcCodes.unimplemented) throw error;
  }
  const [{ users }, { roles }] = await Promise.all([etcd.call('userList'), etcd.call('roleList')]);
  if (users.length + roles.length === 0) return noUsers;
  throw new MirrorError(
    'etcd has users or roles, and its release does not report changes to them; upgrade it to 3.5, or import a snapshot file',
  );
}

/** Returns true for `etcd grpc-proxy`, which lists itself as a member without an id. */
export async function isGrpcProxy(etcd: EtcdClient): Promise<boolean> {
  const { members } = await etcd.call('memberList');
  return members.length > 0 && members.every(({ id }) => id === 0n);
}

/** Downloads a snapshot that has every write up to now. */
export async function withSnapshot<T>(
  etcd: EtcdClient,
  show: ProgressReporter,
  use: (reader: EtcdSnapshotReader) => Promise<T> | T,
): Promise<T> {
  await etcd.readRevision();
  const connection = await etcd.connect();
  const descriptor = onDisk(openTemporaryFile);
  try {
    let bytes = 0;
    for await (const { blob } of connection.stream(
      'snapshot',
      {},
      { silenceMs: snapshotSilenceMs },
    )) {
      onDisk(() => writeFileSync(descriptor, blob));
      bytes += blob.length;
      show(() => `${formatByteSize(bytes)} of the snapshot received`);
    }
    const file = new SnapshotFile(descriptor);
    file.verifyHash(() => {});
    return await use(new EtcdSnapshotReader(file));
  } finally {
    closeSync(descriptor);
  }
}

function onDisk<T>(operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    throw new MirrorError(
      `cannot store etcd's snapshot in ${tmpdir()}: ${errorMessage(error)}; set TMPDIR to a directory with room for it`,
    );
  }
}

export const listLeases = async (etcd: EtcdClient): Promise<bigint[]> =>
  (await etcd.call('leaseLeases')).leases.map(({ id }) => id);

/** Returns the granted TTL of each lease, without those that have ended. */
export async function readTtls(
  etcd: EtcdClient,
  ids: readonly bigint[],
): Promise<Map<bigint, number>> {
  const ttlById = new Map<bigint, number>();
  await forEachConcurrently(ids.values(), callsInFlightMax, async (id) => {
    const { grantedTtl } = await etcd.call('leaseTimeToLive', { id });
    if (grantedTtl > 0) ttlById.set(id, grantedTtl);
  });
  return ttlById;
}

export const readLeases = async (etcd: EtcdClient): Promise<Map<bigint, number>> =>
  readTtls(etcd, await listLeases(etcd));
