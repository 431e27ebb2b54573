// Chooses a copier's next action. A round reads from the node, checks the store if that is due,
// compares the two logs unless their relation is known, uploads, and waits.
import { limits } from '../../../base/index.ts';
import { hasOnlyBookkeeping } from '../increment.ts';
import type { NodeResponse } from '../node-view.ts';
import type { StoredLogEnd } from '../stored-end.ts';
import type { Fork, HistoryConflict } from '../types.ts';
import { getBacklogAgeMs } from './backlog.ts';
import { findPeerToProbe, listActivePeers, type Peer } from './peer-copiers.ts';
import { type CopierState, getDivergence } from './state.ts';

export type CopierAction =
  | { readonly kind: 'wait' | 'readNode'; readonly waitMs: number }
  | { readonly kind: 'writeNote' | 'takeOver' | 'standBy' | 'skipUpload' }
  | { readonly kind: 'checkStore'; readonly readsMarker: boolean }
  | { readonly kind: 'register' | 'verifyEnd'; readonly response: NodeResponse }
  | { readonly kind: 'checkFork'; readonly response: NodeResponse; readonly fork: Fork }
  | { readonly kind: 'probePeer'; readonly response: NodeResponse; readonly peer: Peer }
  | {
      readonly kind: 'upload' | 'uploadSnapshot' | 'pollContinuation';
      readonly response: NodeResponse;
      readonly end: StoredLogEnd;
    };

export function decide(state: CopierState, nowMs: number): CopierAction {
  const { end, flush, response, resumeAtMs, storeCheckedAtMs } = state;
  if (state.needsNote) return { kind: 'writeNote' };
  if (resumeAtMs !== null)
    return { kind: 'wait', waitMs: state.isUrgent ? 0 : Math.ceil(resumeAtMs - nowMs) };
  if (response === null) return { kind: 'readNode', waitMs: flush ? 0 : limits.backupCheckMs };
  if (!state.isRegistered && state.successor === null) return { kind: 'register', response };
  // A refused or superseded copier gets no further than this check.
  if (storeCheckedAtMs === null) return { kind: 'checkStore', readsMarker: false };
  if (nowMs - storeCheckedAtMs >= limits.backupStoreCheckMs)
    return { kind: 'checkStore', readsMarker: !reliesOnPeer(state, nowMs) };
  const fork = state.fork ?? state.peerFork;
  if (fork !== null) return { kind: 'checkFork', response, fork };
  const peer = state.leads ? undefined : findPeerToProbe(state.peers, nowMs);
  if (peer !== undefined) return { kind: 'probePeer', response, peer };
  const isNeeded = mustCopy(state, nowMs);
  if (!state.isActive) return { kind: isNeeded ? 'takeOver' : 'standBy' };
  if (end === null) return { kind: 'verifyEnd', response };
  if (!isNeeded && isReplaced(state, nowMs)) return { kind: 'standBy' };
  if (response.outcome === 'compacted') return { kind: 'uploadSnapshot', response, end };
  if (response.entries.length > 0 && !mayDefer(state, response, nowMs))
    return { kind: 'upload', response, end };
  // An idle cluster notices its copy by the copy's claim to the log after `end`.
  const idleMs = nowMs - Math.max(state.polledAtMs, state.uploadedAtMs);
  if (idleMs < limits.backupContinuationCheckMs) return { kind: 'skipUpload' };
  return { kind: 'pollContinuation', response, end };
}

export const reliesOnPeer = ({ isActive, peers }: CopierState, nowMs: number): boolean =>
  !isActive && listActivePeers(peers, nowMs).length > 0;

function mustCopy(state: CopierState, nowMs: number): boolean {
  if (state.leads || isOverdue(state, nowMs)) return true;
  if (state.flush !== null) return nowMs >= state.flush.takeOverAtMs;
  // A rollback of the store can give it to the other cluster, under an equal note.
  return getConflictKind(state) === 'stored' && listActivePeers(state.peers, nowMs).length === 0;
}

/** A follower yields to a peer that has stored as much. Between equal followers, the address decides. */
const isReplaced = ({ address, isOwn, peers, storedIndex }: CopierState, nowMs: number): boolean =>
  isOwn &&
  listActivePeers(peers, nowMs).some((peer) =>
    peer.storedIndex === storedIndex
      ? peer.leads || peer.address < address
      : peer.storedIndex > storedIndex,
  );

const mayDefer = (state: CopierState, response: NodeResponse, nowMs: number): boolean =>
  state.flush === null &&
  nowMs - state.uploadedAtMs < limits.backupCheckpointsMs &&
  state.storedIndex >= state.listedIndex &&
  hasOnlyBookkeeping(response);

/** Returns true if committed entries have waited much longer than the interval allows. */
export const isOverdue = ({ backlog, uploadIntervalMs }: CopierState, nowMs: number): boolean =>
  getBacklogAgeMs(backlog, nowMs) >= limits.backupTakeoverMs + uploadIntervalMs / 2;

export function getConflictKind(state: CopierState): HistoryConflict['kind'] | null {
  const { openNote } = state.settled;
  if (state.successor !== null) return null;
  if (openNote === 'retired') return openNote;
  if (getDivergence(state) !== null) return 'diverged';
  return state.isOwn && openNote === 'fork' && state.knownNote === 'fork' ? 'stored' : null;
}

/** Time for a peer's check to finish and for its report to arrive. */
const peerSlackMs = 400;

/** Returns until when a standby may leave the search for new claims to its peers. */
export function findWatchDueMs({ isActive, peers }: CopierState, nowMs: number): number {
  const times = isActive ? [] : listActivePeers(peers, nowMs).map((peer) => peer.watchedAtMs);
  return Math.max(...times) + limits.backupCheckMs + peerSlackMs;
}
