// Applies the commands of the etcd API.
import { type LogIndex, unreachable } from '../../../base/index.ts';
import { etcdDirectory, etcdMirrorFile } from '../../paths/index.ts';
import { applyAuthChange, importAuth } from '../auth/changes.ts';
import type { Draft } from '../draft.ts';
import type { LeaseHolder } from '../lease-counts.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { etcdMirrorVersion } from '../types.ts';
import { beginImport, importedRevisionMax, importKeys } from './import.ts';
import { grantLease, revokeLease } from './leases.ts';
import { applyMirrorAction } from './mirror.ts';
import { isEtcdMirror } from './mirror-state.ts';
import {
  compactAt,
  createEtcdState,
  type EtcdState,
  jumpEtcdRevision,
  restartHistoryAt,
} from './state.ts';
import { applyTxn, importedLeaseOwner } from './txn.ts';
import { type EtcdAction, type EtcdOutcome, type EtcdReason, isMirrorAction } from './types.ts';

const done: EtcdOutcome = { kind: 'done' };

/**
 * After a rejection the draft may contain partial changes and must be discarded.
 *
 * @param holder  the command's author.
 */
export function* applyEtcdAction(
  draft: Draft,
  state: TreeState,
  action: EtcdAction,
  index: LogIndex,
  holder: LeaseHolder,
): Steps<EtcdOutcome | EtcdReason> {
  const { etcd } = state;
  if (action.kind === 'enable') return enable(draft, action.historyBytesMax);
  if (etcd === null) return 'notEnabled';
  const unavailable = checkImportState(state, etcd, action);
  if (unavailable !== null) return unavailable;
  if (action.kind === 'txn') return yield* applyTxn(draft, state, etcd, action);
  if (isMirrorAction(action)) return yield* applyMirrorAction(draft, state, etcd, action, index);
  switch (action.kind) {
    case 'setHistoryLimit':
      draft.etcd = { ...etcd, historyBytesMax: action.historyBytesMax };
      return done;
    case 'compact':
      return compact(draft, etcd, action.revision);
    case 'dropHistory':
      if (action.revision === etcd.revision) draft.etcd = restartHistoryAt(etcd, etcd.revision + 1);
      return done;
    case 'grant':
      return grantLease(draft, state, etcd, action, index, holder);
    case 'importLease':
      return grantLease(draft, state, etcd, action, index, {
        owner: importedLeaseOwner,
        address: '',
      });
    case 'revoke':
      return yield* revokeLease(draft, etcd, action.id);
    case 'importBegin':
      // Outside an import, any file can have this path.
      if (state.behaviourVersion >= etcdMirrorVersion && state.files.has(etcdMirrorFile))
        draft.delete(etcdMirrorFile);
      return yield* beginImport(draft, etcd, index);
    case 'importKeys':
      return importKeys(draft, state, etcd, action.keys);
    case 'importFinish':
      if (isEtcdMirror(state)) draft.delete(etcdMirrorFile);
      return finishImport(draft, etcd, action.revision);
    case 'importFinishWithAuth': {
      const auth = yield* importAuth(draft, etcd.auth, action.auth);
      return typeof auth === 'string'
        ? auth
        : finishImport(draft, { ...etcd, auth }, action.revision);
    }
    case 'auth': {
      const auth = yield* applyAuthChange(draft, etcd.auth, action.change);
      if (typeof auth === 'string') return auth;
      draft.etcd = { ...etcd, auth };
      return done;
    }
    default:
      return unreachable(action);
  }
}

function finishImport(draft: Draft, etcd: EtcdState, revision: number): EtcdOutcome | EtcdReason {
  if (revision > importedRevisionMax) return 'invalidImport';
  draft.etcd = { ...jumpEtcdRevision(etcd, revision), importId: 0 };
  return done;
}

function checkImportState(
  state: TreeState,
  { importId }: EtcdState,
  action: EtcdAction,
): EtcdReason | null {
  const { kind } = action;
  const needsImport = 'importId' in action || kind === 'mirrorClaim';
  if (importId === 0) return needsImport ? 'importNotFound' : null;
  if ('importId' in action && action.importId !== importId) return 'importNotFound';
  if (kind === 'setHistoryLimit' || isMirrorAction(action)) return null;
  if (isEtcdMirror(state))
    return kind === 'compact' || kind === 'importFinish' ? null : 'readOnlyMirror';
  return needsImport || kind === 'importBegin' ? null : 'importing';
}

function enable(draft: Draft, historyBytesMax: number): EtcdOutcome | EtcdReason {
  if (draft.etcd !== null) return done;
  if (draft.files.has(etcdDirectory) || draft.directories.has(etcdDirectory)) {
    return 'directoryExists';
  }
  draft.etcd = createEtcdState(historyBytesMax);
  return done;
}

function compact(draft: Draft, etcd: EtcdState, revision: number): EtcdOutcome | EtcdReason {
  // etcd accepts revision 0 before its first compaction.
  if (revision === 0 && etcd.compactRevision === 0) return done;
  if (revision <= etcd.compactRevision) return 'compacted';
  if (revision > etcd.revision) return 'futureRevision';
  draft.etcd = compactAt(etcd, revision);
  return done;
}
