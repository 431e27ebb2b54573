// A mirror is an import that stays open: it serves reads and keeps a history, but only the holder of
// its import id can write. The file /ctl/etcd-mirror distinguishes it from an import that is loading.
import type { LeaseId } from '../../../base/index.ts';
import { etcdMirrorFile } from '../../paths/index.ts';
import type { TreeState } from '../state.ts';
import { etcdMirrorVersion } from '../types.ts';
import { etcdLeaseId } from './state.ts';

type MirrorFacts = Pick<TreeState, 'behaviourVersion' | 'etcd' | 'files'>;

/** Returns true while an import is loading keys or mirroring etcd. */
export const hasEtcdImport = ({ etcd }: Pick<TreeState, 'etcd'>): boolean =>
  etcd !== null && etcd.importId !== 0;

export const isEtcdMirror = (state: MirrorFacts): boolean =>
  hasEtcdImport(state) &&
  state.behaviourVersion >= etcdMirrorVersion &&
  state.files.has(etcdMirrorFile);

/** Returns true while the keys are incomplete, and must not be served. */
export const isEtcdLoading = (state: MirrorFacts): boolean =>
  hasEtcdImport(state) && !isEtcdMirror(state);

/** Returns true for a lease that only the mirrored etcd may end. */
export const isMirroredLease = (state: MirrorFacts, lease: LeaseId): boolean =>
  state.etcd !== null && isEtcdMirror(state) && etcdLeaseId(state.etcd, lease) !== 0n;
