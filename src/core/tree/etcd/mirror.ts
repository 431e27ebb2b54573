// Applies the commands with which `doozer etcd import` mirrors a running etcd. Each of them can be
// repeated. After a rejection the draft may contain partial changes and must be discarded.
import { type LogIndex, limits, must, noLease, unreachable, utf8 } from '../../../base/index.ts';
import { etcdKeyToPath, etcdMirrorFile } from '../../paths/index.ts';
import { replaceAuth } from '../auth/changes.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { canHoldFile } from '../storage/namespace.ts';
import { emptyMirrorVersion } from '../types.ts';
import { importedRevisionMax } from './import.ts';
import { grantLease } from './leases.ts';
import { isEtcdMirror } from './mirror-state.ts';
import { compactAt, type EtcdState, findEtcdLease, restartHistoryAt } from './state.ts';
import { importedLeaseOwner } from './txn.ts';
import type { EtcdImportedKey, EtcdMirrorAction, EtcdOutcome, EtcdReason } from './types.ts';

type Result = EtcdOutcome | EtcdReason;

const done: EtcdOutcome = { kind: 'done' };

/** The caller has checked the import id. */
export function* applyMirrorAction(
  draft: Draft,
  state: TreeState,
  etcd: EtcdState,
  action: EtcdMirrorAction,
  index: LogIndex,
): Steps<Result> {
  const isMirror = isEtcdMirror(state);
  switch (action.kind) {
    case 'mirrorClaim':
      draft.etcd = { ...etcd, importId: index };
      return { kind: 'importBegun', importId: index, left: 0 };
    case 'mirrorStart':
      if (isMirror) return done;
      return (yield* startAt(draft, etcd, action.revision)) ?? writeRecord(draft, action.record);
    case 'mirrorRecord':
      if (action.record !== null)
        return isMirror ? writeRecord(draft, action.record) : 'invalidImport';
      if (isMirror) draft.delete(etcdMirrorFile);
      return done;
    case 'mirrorChanges':
      return isMirror ? yield* applyChanges(draft, state, etcd, action.keys) : 'invalidImport';
    case 'mirrorLease':
      return yield* updateLease(draft, state, etcd, action, index);
    case 'mirrorAuth': {
      const auth = yield* replaceAuth(draft, etcd.auth, action.auth);
      if (typeof auth === 'string') return auth;
      draft.etcd = { ...etcd, auth };
      return done;
    }
    case 'mirrorOpen':
      if (!isMirror || action.revision !== etcd.revision) return 'invalidImport';
      draft.delete(etcdMirrorFile);
      draft.etcd = { ...etcd, importId: 0 };
      return done;
    default:
      return unreachable(action);
  }
}

/** Unlike any other command, this one can lower the revision. */
function* startAt(draft: Draft, etcd: EtcdState, revision: number): Steps<EtcdReason | null> {
  if (revision < 1 || revision > importedRevisionMax) return 'invalidImport';
  for (const { modRevision } of etcd.keys) {
    if (modRevision > revision) return 'invalidImport';
    yield;
  }
  draft.etcd = restartHistoryAt(etcd, revision);
  return null;
}

function writeRecord(draft: Draft, record: string): Result {
  const body = utf8(record);
  if (body.length > limits.etcdMirrorRecordBytesMax || !canHoldFile(draft, etcdMirrorFile))
    return 'invalidImport';
  draft.set(etcdMirrorFile, body);
  return done;
}

/** Each resulting version must equal etcd's, so a mirror that has diverged stops at the first sign. */
function* applyChanges(
  draft: Draft,
  state: TreeState,
  before: EtcdState,
  keys: readonly EtcdImportedKey[],
): Steps<Result> {
  const revision = keys[0]?.modRevision;
  if (revision === undefined || revision > importedRevisionMax) return 'invalidImport';
  if (revision <= before.revision) return done;
  if (revision > before.revision + 1) return 'futureRevision';
  for (const { key, value, createRevision, modRevision, version, lease: id } of keys) {
    if (key === '' || modRevision !== revision) return 'invalidImport';
    const old = draft.etcd?.keys.get(key)?.file ?? null;
    if (version === 0) {
      if (old === null) return 'invalidImport';
      draft.deleteEtcdKey(old);
    } else {
      if (version !== (old?.version ?? 0) + 1) return 'invalidImport';
      if (createRevision !== (old?.createRevision ?? revision)) return 'invalidImport';
      if (key.length + value.length > limits.etcdRequestBytesCeiling) return 'requestTooLarge';
      const path = key.length > state.limits.pathBytesMax ? null : etcdKeyToPath(key);
      if (path === null || path.length > state.limits.pathBytesMax) return 'keyTooLong';
      const lease = id === 0n ? noLease : findEtcdLease(before, id);
      if (lease === undefined) return 'leaseNotFound';
      draft.putEtcdKey(key, path, value, lease);
    }
    yield;
  }
  // The snapshot had no events of its own revision, so a watch must not be able to resume there.
  // Revision 1 never has any.
  const lacksEvents = before.revision > 1 || state.behaviourVersion < emptyMirrorVersion;
  if (lacksEvents && before.history.startPosition === before.history.endPosition)
    draft.etcd = compactAt(must(draft.etcd, 'the etcd API must be enabled'), revision);
  return done;
}

function* updateLease(
  draft: Draft,
  state: TreeState,
  etcd: EtcdState,
  request: { readonly id: bigint; readonly ttlSeconds: number },
  index: LogIndex,
): Steps<Result> {
  const { id, ttlSeconds } = request;
  if (id === 0n || ttlSeconds < 0) return 'invalidImport';
  if (ttlSeconds > limits.etcdLeaseSecondsMax) return 'leaseTtlTooLarge';
  const lease = draft.lease(findEtcdLease(etcd, id) ?? noLease);
  if (lease === undefined) {
    const holder = { owner: importedLeaseOwner, address: '' };
    return ttlSeconds === 0 ? done : grantLease(draft, state, etcd, request, index, holder);
  }
  if (ttlSeconds > 0) {
    draft.setLeaseTimes(lease, 1000 * Math.max(ttlSeconds, limits.etcdLeaseSecondsMin), null);
    return done;
  }
  // Deleting its keys would take a revision that etcd does not have.
  if (lease.files.etcdFiles.size > 0) return 'notEmpty';
  yield* draft.endLease(lease.id);
  return { kind: 'revoked', lease: lease.id };
}
