// The rules for writes under /etcd that do not come through the etcd API. The refusal texts are
// frozen (see `Refusal`).
import { isExpiry, type LeaseId, noLease } from '../../../base/index.ts';
import { etcdMirrorFile, etcdPathToKey, type Path } from '../../paths/index.ts';
import { badMutation, type Refusal } from '../commands/guards.ts';
import type { TreeState } from '../state.ts';
import { etcdMirrorVersion, type TreeLimits } from '../types.ts';
import { etcdLeaseKeysMax, getEtcdRequestLimits } from './limits.ts';
import { hasEtcdImport, isEtcdMirror } from './mirror-state.ts';
import { type EtcdState, etcdLeaseId } from './state.ts';

/** Returns the limits for a file under /etcd, so that any key can be written back from a backup. */
export const etcdFileLimits = (state: TreeState, path: Path): TreeLimits => ({
  ...state.limits,
  valueBytesMax: getEtcdRequestLimits(state.behaviourVersion).bytesMax,
  leaseFilesMax: etcdLeaseKeysMax(state.behaviourVersion, path),
});

export const mirrorIsReadOnly: Refusal = badMutation(
  'The etcd keys are a read-only mirror; write to etcd, or cut over with `doozer etcd import --cut-over`',
);

export function checkNotImporting(state: TreeState): Refusal | null {
  if (!hasEtcdImport(state)) return null;
  return isEtcdMirror(state)
    ? mirrorIsReadOnly
    : badMutation('An etcd import is in progress; write under /etcd after it has finished');
}

/** During an import, the existence of this file decides whether the keys are served. */
export const checkNotMirrorFile = (state: TreeState, path: Path): Refusal | null =>
  path === etcdMirrorFile && hasEtcdImport(state) && state.behaviourVersion >= etcdMirrorVersion
    ? badMutation(`"${path}" is managed by \`doozer etcd import\``)
    : null;

/** Checks a write to a path under /etcd. `lease` must exist. */
export function checkEtcdFile(
  state: TreeState,
  etcd: EtcdState,
  path: Path,
  lease: LeaseId,
): Refusal | null {
  if (etcdPathToKey(path) === null) {
    return badMutation(
      `"${path}" does not encode an etcd key; for example, the key /a/b has the path /etcd/a/b=`,
    );
  }
  if (isExpiry(lease))
    return badMutation('A file under /etcd cannot have a ttl; use an etcd lease');
  if (lease !== noLease && etcdLeaseId(etcd, lease) === 0n) {
    return badMutation(
      `Lease ${lease} has no etcd id; files under /etcd need an etcd lease or none`,
    );
  }
  return checkNotImporting(state);
}
