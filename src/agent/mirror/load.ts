// Copies etcd's keys or users from a snapshot.

import type { ProgressReporter } from '../../base/index.ts';
import { etcdDirectory } from '../../core/paths/index.ts';
import type { ImportedAuth } from '../../core/tree/index.ts';
import type { KeyValue, SnapshotAuth, SnapshotSummary } from '../../protocol/etcd/index.ts';
import { ClaimLost, MirrorError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toImportedAuth } from './import/import-auth.ts';
import { ImportRejected, toRejection } from './import/import-commands.ts';
import {
  checkCluster,
  checkLimits,
  type KeptFiles,
  splitLastRevision,
} from './import/snapshot-limits.ts';
import { toProgress, writeSnapshot } from './import/write-snapshot.ts';
import { withSnapshot } from './source.ts';
import type { MirrorTarget } from './target.ts';

export type Loaded = {
  /** The revision and the number of keys of the snapshot. */
  readonly revision: number;
  readonly keyCount: number;
  /** If there are any, the keys were loaded as they were before these changes of `revision`. */
  readonly lastChanges: readonly KeyValue[];
  readonly ttlByLease: Map<bigint, number>;
};

/** @throws unless a cluster that accepts writes can become a mirror without losing anything. */
export async function checkEmpty(target: MirrorTarget): Promise<void> {
  if ((await target.client.stat(etcdDirectory)) !== null)
    throw toRejection({ kind: 'rejected', reason: 'notEmpty' });
  const { users, roles } = await target.readAuth();
  if (users.size + roles.size > 0)
    throw new MirrorError(
      "the cluster has users or roles, which etcd's would replace; use an empty cluster, or delete them first",
    );
}

/**
 * Replaces all keys, leases and users, and leaves the import unfinished.
 *
 * @param beforeWriting  called once the snapshot is on this machine and is known to fit.
 */
export const loadSnapshot = (
  etcd: EtcdClient,
  target: MirrorTarget,
  show: ProgressReporter,
  beforeWriting: (snapshot: SnapshotSummary) => Promise<void>,
): Promise<Loaded> =>
  withSnapshot(etcd, show, async (reader) => {
    const progress = toProgress(show);
    const snapshot = reader.readSummary({
      onProgress: (count) => show(() => `${count} changes read`),
    });
    const { keyCount, leases, revision } = snapshot;
    const size = checkLimits(snapshot, progress('checking', keyCount));
    const auth = toMirroredAuth(snapshot.auth, target);
    const { client, commands } = target;
    const hasKeys = (await client.stat(etcdDirectory)) !== null;
    await checkCluster(client, size, hasKeys ? await measureOtherFiles(target) : null);
    await commands.checkUsersAllowed(auth);
    const split = splitLastRevision(snapshot);
    await beforeWriting(snapshot);
    await commands.begin();
    if (hasKeys) await checkCluster(client, size);
    // The users come first, so that no key is ever readable without them.
    await writeUsers(target, auth);
    if ((await writeSnapshot(commands, { ...(split?.before ?? snapshot), leases }, progress)) > 0)
      throw new MirrorError('a lease was revoked while the keys were loaded; repeat the command');
    const ttlByLease = new Map(leases.map(({ id, ttl }) => [id, ttl]));
    const lastChanges = (split?.changes ?? []).map((kv) =>
      ttlByLease.has(kv.lease) ? kv : { ...kv, lease: 0n },
    );
    return { revision, keyCount, lastChanges, ttlByLease };
  }).catch((error: unknown) => {
    const reason = error instanceof ImportRejected ? error.reason : null;
    throw reason === 'importNotFound' || reason === 'readOnlyMirror' ? new ClaimLost() : error;
  });

async function measureOtherFiles({ client }: MirrorTarget): Promise<KeptFiles> {
  const kept = { bytes: 0, valueBytes: 0 };
  for (const { path, bytes, valueBytes } of await client.admin.usage('/', 1)) {
    if (path === '/' || path === etcdDirectory) continue;
    kept.bytes += bytes;
    kept.valueBytes += valueBytes;
  }
  return kept;
}

/** Only a snapshot has the hashes of the passwords. */
export const copyUsers = (
  etcd: EtcdClient,
  target: MirrorTarget,
  show: ProgressReporter,
): Promise<void> =>
  withSnapshot(etcd, show, (reader) =>
    writeUsers(target, toMirroredAuth(reader.readAuth(), target)),
  );

async function writeUsers(target: MirrorTarget, auth: ImportedAuth): Promise<void> {
  const old = await target.readAuth();
  if (auth.users.length + auth.roles.length + old.users.size + old.roles.size > 0)
    await target.apply({ kind: 'mirrorAuth', auth });
}

function toMirroredAuth(auth: SnapshotAuth, { secret }: MirrorTarget): ImportedAuth {
  if (auth.isEnabled && secret === '')
    throw new MirrorError(
      'etcd has authentication enabled, and its users would lock this command out of the mirror; give the nodes a secret, and put it in the URI; until then, a mirror keeps its earlier permissions',
    );
  return toImportedAuth(auth) ?? { revision: 0, tokenKey: null, users: [], roles: [] };
}
