import { assert, noLease } from '../../../src/base/index.ts';
import { etcdDirectory, isInEtcd } from '../../../src/core/paths/index.ts';
import {
  createEtcdState,
  type EtcdState,
  etcdLeaseId,
  withKey,
  withLease,
} from '../../../src/core/tree/etcd/state.ts';
import { leaseKey } from '../../../src/core/tree/lease.ts';
import { sameDigest } from '../../../src/core/tree/snapshot/digest.ts';
import type { TreeState } from '../../../src/core/tree/state.ts';
import { runAllSteps, toSteps } from '../../../src/core/tree/steps.ts';

/** Asserts the invariants of the etcd index. It reads every key and change. */
export function checkEtcd(state: TreeState, etcd: EtcdState): void {
  checkKeys(state, etcd);
  checkHistory(etcd);
  let rebuilt = createEtcdState(0);
  for (const kv of etcd.keys) rebuilt = withKey(rebuilt, kv, null);
  for (const { id, lease } of etcd.leases) {
    assert(state.leases.has(leaseKey(lease)), 'T9: an etcd lease must be a lease of the tree');
    assert(etcdLeaseId(etcd, lease) === id, 'T9: an etcd lease must be found by both its ids');
    rebuilt = withLease(rebuilt, id, lease);
  }
  assert(
    sameDigest(rebuilt.digest, etcd.digest) && rebuilt.keyBytes === etcd.keyBytes,
    'T2: the etcd digest must equal the sum over all keys and leases',
  );
}

function checkKeys({ files }: TreeState, etcd: EtcdState): void {
  assert(
    files.etcdFiles.size === etcd.keys.size &&
      !isInEtcd(files.native.nextAfter(etcdDirectory) ?? ''),
    'T9: the files under /etcd must be the keys of the index',
  );
  for (const { file, etcdLease, modRevision } of etcd.keys) {
    assert(file !== null && files.get(file.path) === file, 'T9: every key must be a file');
    assert(
      etcdLease === etcdLeaseId(etcd, file.lease) &&
        (etcdLease === 0n) === (file.lease === noLease),
      'T9: a key must have the lease of its file',
    );
    assert(modRevision <= etcd.revision, 'T10: a key cannot be newer than the index');
  }
}

function checkHistory({ history, keys, revision, compactRevision }: EtcdState): void {
  assert(compactRevision <= revision, 'T10: the compaction cannot be ahead of the revision');
  let replayed = runAllSteps(toSteps(history.scanKeysAt(history.startPosition, keys)));
  const firstRevision = history.revisionAt(history.startPosition);
  assert(
    [...replayed].every(({ modRevision }) => modRevision < firstRevision),
    'T10: the history must start with a whole revision',
  );
  let last = compactRevision;
  for (const { kv, previous } of history.slice(history.startPosition, history.endPosition)) {
    assert(
      kv.modRevision >= last && kv.modRevision <= Math.max(last, 1) + 1,
      'T10: the history must have every revision since the compaction, in order',
    );
    assert(
      (replayed.get(kv.key) ?? null) === previous,
      'T10: a change must refer to the version that it replaced',
    );
    last = kv.modRevision;
    replayed = kv.version === 0 ? replayed.without(kv.key) : replayed.with(kv);
  }
  assert(Math.max(last, 1) === revision, 'T10: the history must end at the current revision');
  assert(
    replayed.size === keys.size && [...keys].every((kv) => replayed.get(kv.key) === kv),
    'T10: replaying the history must produce the live keys',
  );
}
