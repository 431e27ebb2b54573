// Loads the keys and leases of an etcd snapshot in many entries. Meanwhile the index keeps no
// history, and all other writes under /etcd are rejected.
import { type LogIndex, limits, noLease } from '../../../base/index.ts';
import { etcdKeyToPath } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { getEtcdRequestLimits } from './limits.ts';
import { type EtcdState, findEtcdLease, restartHistoryAt } from './state.ts';
import { isLeaseFull } from './txn.ts';
import type { EtcdImportedKey, EtcdOutcome, EtcdReason } from './types.ts';

/** Leaves room for millions of jumps below 2^53. */
export const importedRevisionMax = 2 ** 52;

export function* beginImport(
  draft: Draft,
  etcd: EtcdState,
  importId: LogIndex,
): Steps<EtcdOutcome | EtcdReason> {
  if (etcd.importId === 0 && etcd.keys.size > 0) return 'notEmpty';
  // The new revision ends every watch, since none can report the imported keys.
  draft.etcd = { ...restartHistoryAt(etcd, etcd.revision + 1), importId };
  const keys = etcd.keys.slice(0, limits.etcdImportKeysMax);
  for (const kv of keys) draft.deleteEtcdKey(kv);
  let left = etcd.keys.size + etcd.leases.size - keys.length;
  let budget = limits.etcdImportKeysMax - keys.length;
  for (const { lease } of etcd.leases) {
    if (budget <= 0) break;
    budget -= 1 + (draft.lease(lease)?.files.size ?? 0);
    yield* draft.endLease(lease);
    left--;
  }
  return { kind: 'importBegun', importId, left };
}

/** After a rejection the draft may contain partial changes and must be discarded. */
export function importKeys(
  draft: Draft,
  state: TreeState,
  before: EtcdState,
  keys: readonly EtcdImportedKey[],
): EtcdOutcome | EtcdReason {
  const rejection = checkImportedKeys(state, keys);
  if (rejection !== null) return rejection;
  let { revision } = before;
  let skipped = 0;
  for (const imported of keys) {
    const { key, value, modRevision, lease: id } = imported;
    const path = etcdKeyToPath(key);
    if (path.length > state.limits.pathBytesMax) return 'keyTooLong';
    const lease = id === 0n ? noLease : findEtcdLease(before, id);
    if (lease === undefined) {
      skipped++;
      continue;
    }
    if (isLeaseFull(draft, state, lease, key, path)) return 'tooManyLeaseKeys';
    draft.putEtcdKey(key, path, value, lease, imported);
    revision = Math.max(revision, modRevision);
  }
  draft.etcd = restartHistoryAt(draft.etcd ?? before, revision);
  return { kind: 'imported', skipped };
}

export function checkImportedKeys(
  { behaviourVersion }: TreeState,
  keys: readonly EtcdImportedKey[],
): EtcdReason | null {
  const bytes = keys.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  const { bytesMax } = getEtcdRequestLimits(behaviourVersion);
  if (keys.length > limits.etcdImportKeysMax || bytes > bytesMax) return 'requestTooLarge';
  return keys.every(isValid) ? null : 'invalidImport';
}

const isValid = ({ key, createRevision, modRevision, version }: EtcdImportedKey): boolean =>
  key !== '' &&
  createRevision >= 1 &&
  createRevision <= modRevision &&
  modRevision <= importedRevisionMax &&
  version >= 1 &&
  version <= importedRevisionMax;
