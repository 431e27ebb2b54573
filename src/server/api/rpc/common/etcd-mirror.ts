import {
  evaluateMirror,
  type MirrorStatus,
  parseMirrorRecord,
} from '../../../../core/health/index.ts';
import { etcdMirrorFile } from '../../../../core/paths/index.ts';
import { isEtcdMirror, type TreeState } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';

/** Returns `null` unless the cluster mirrors etcd. */
export function getMirrorStatus(state: TreeState, host: Host | null): MirrorStatus | null {
  const file = isEtcdMirror(state) ? state.files.get(etcdMirrorFile) : undefined;
  if (file === undefined || host === null) return null;
  return evaluateMirror(parseMirrorRecord(file.body), {
    revision: state.etcd?.revision ?? 0,
    writtenMs: 1000 * file.wallSeconds,
    nowMs: host.wallClockMs(),
  });
}
