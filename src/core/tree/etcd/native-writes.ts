// The rules for writes under /etcd that do not come through the etcd API. The refusal texts are
// frozen (see `Refusal`).
import { type LeaseId, noLease } from '../../../base/index.ts';
import { etcdPathToKey, type Path } from '../../paths/index.ts';
import { badMutation, type Refusal } from '../commands/guards.ts';
import type { TreeState } from '../state.ts';
import type { TreeLimits } from '../types.ts';
import { etcdLeaseKeysMax, getEtcdRequestLimits } from './limits.ts';
import { type EtcdState, etcdLeaseId } from './state.ts';

/** Returns the limits for a file under /etcd, so that any key can be written back from a backup. */
export const etcdFileLimits = (state: TreeState, path: Path): TreeLimits => ({
  ...state.limits,
  valueBytesMax: getEtcdRequestLimits(state.behaviourVersion).bytesMax,
  leaseFilesMax: etcdLeaseKeysMax(state.behaviourVersion, path),
});

export const checkNotImporting = ({ importId }: EtcdState): Refusal | null =>
  importId === 0
    ? null
    : badMutation('An etcd import is in progress; write under /etcd after it has finished');

/** Checks a write to a path under /etcd. `lease` must exist. */
export function checkEtcdFile(etcd: EtcdState, path: Path, lease: LeaseId): Refusal | null {
  if (etcdPathToKey(path) === null) {
    return badMutation(
      `"${path}" does not encode an etcd key; for example, the key /a/b has the path /etcd/a/b=`,
    );
  }
  if (lease !== noLease && etcdLeaseId(etcd, lease) === 0n) {
    return badMutation(
      `Lease ${lease} has no etcd id; files under /etcd need an etcd lease or none`,
    );
  }
  return checkNotImporting(etcd);
}
