// Checks that etcd continues the history that the mirror has copied. A restored etcd keeps its cluster
// id, and the mirror may then be the only copy of its later writes.
import type { MirrorRecord } from '../../core/health/index.ts';
import type { KeyValue, SnapshotSummary } from '../../protocol/etcd/index.ts';
import { MirrorError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { describeKey } from './import/snapshot-limits.ts';

const pageKeys = 2000;

const reloadAdvice =
  'to discard the mirror and copy etcd again, run "doozer etcd import --follow --reload"';
const advice = `to use the mirror's keys, run "doozer etcd import --take-over"; ${reloadAdvice}`;

/** etcd and the mirror have different histories. */
export class Diverged extends MirrorError {
  constructor(reason: string, details = '') {
    super(`${reason}; ${advice}${details}`);
  }
}

/** @throws MirrorError unless the mirror can continue from the etcd with this id. */
export function checkOrigin(record: MirrorRecord, clusterId: string, epoch: string): void {
  if (record.clusterId !== clusterId)
    throw new MirrorError(
      `the mirror is of cluster ${record.clusterId} at ${record.source}, but the endpoints belong to ${clusterId}; ${reloadAdvice}`,
    );
  if (record.epoch !== epoch)
    throw new Diverged("the mirror was restored, and no longer has etcd's revisions");
}

export function checkNotAhead(mirrorRevision: number, etcdRevision: number): void {
  if (etcdRevision < mirrorRevision)
    throw new Diverged(
      `etcd is at revision ${etcdRevision}, but the mirror has ${mirrorRevision}, so etcd has lost writes`,
    );
}

type Version = Pick<KeyValue, 'createRevision' | 'modRevision' | 'version'>;

/** Without the history, only the keys that etcd had created by the mirror's revision can be checked. */
export async function checkSnapshotContinues(
  snapshot: SnapshotSummary,
  mirror: EtcdClient,
): Promise<void> {
  const revision = await mirror.readRevision();
  checkNotAhead(revision, snapshot.revision);
  if (snapshot.bumpedRevision > revision)
    throw new Diverged(`etcd was restored from a snapshot, at revision ${snapshot.bumpedRevision}`);
  const unmatched = new Map<string, Version>();
  for (const { key, createRevision, modRevision, version } of snapshot.liveKeys)
    if (createRevision <= revision) unmatched.set(key, { createRevision, modRevision, version });
  const range = { rangeEnd: '\0', revision, limit: pageKeys, keysOnly: true };
  for (let key = '\0'; key !== '' && unmatched.size > 0;) {
    const { kvs, more } = await mirror.call('range', { ...range, key });
    for (const copy of kvs) {
      const later = unmatched.get(copy.key);
      if (later !== undefined && isSuccessor(copy, later, revision)) unmatched.delete(copy.key);
    }
    key = more ? `${kvs.at(-1)?.key}\0` : '';
  }
  const [first] = unmatched.keys();
  if (first !== undefined)
    throw new Diverged(
      `the key ${describeKey(first)} in etcd does not follow from the mirror, so etcd was restored`,
    );
}

const isSuccessor = (copy: Version, later: Version, revision: number): boolean =>
  later.createRevision === copy.createRevision &&
  (later.modRevision > revision
    ? later.version > copy.version
    : later.modRevision === copy.modRevision && later.version === copy.version);
