// Performs a copier's actions on its node and the store, and reports what it saw.
import { ClusterError, type Lineage, limits, must } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Continuation } from '../../../protocol/index.ts';
import { unlessArchived } from '../archived.ts';
import { readEpochState } from '../catalogue.ts';
import { noHash } from '../entries.ts';
import { addNote, readClaims } from '../epochs.ts';
import { storeSnapshot } from '../full-copy.ts';
import { claimContinuation, createContinuation } from '../history/continuations.ts';
import { ForkError, LogComparer } from '../history/fork.ts';
import { enterEpoch } from '../history/grants.ts';
import { storeIncrement } from '../increment.ts';
import { checkStore, type StoreMarker } from '../marker.ts';
import { chunkName, continuationName, continuationsPrefix, logPrefix } from '../names.ts';
import type { NodeResponse, NodeView } from '../node-view.ts';
import { dateAfter } from '../store-clock.ts';
import {
  readRestorableEnd,
  readStoredEnd,
  readStoredEntry,
  type StoredLogEnd,
  toFullCopyEnd,
} from '../stored-end.ts';
import type { CopierDeps } from '../types.ts';
import type { CopierAction } from './decide.ts';
import type { CopierState } from './state.ts';
import type { CopierEvent } from './step.ts';

export type ActionContext = CopierDeps & {
  readonly state: CopierState;
  readonly view: NodeView;
  readonly signal: AbortSignal;
  readonly readMarker: () => Promise<StoreMarker>;
  /** Returns true if a peer has reported stored entries of this epoch. */
  readonly isStoredByPeer: (lineage: Lineage) => boolean;
};

export async function perform(context: ActionContext, action: CopierAction): Promise<CopierEvent> {
  try {
    return await dispatch(context, action);
  } catch (error) {
    if (error instanceof ForkError) return { kind: 'diverged', fork: error.fork };
    if (context.signal.aborted) return { kind: 'interrupted' };
    if (!(error instanceof ClusterError)) throw error;
    return { kind: 'failed', error };
  }
}

async function dispatch(context: ActionContext, action: CopierAction): Promise<CopierEvent> {
  const { address, clock, logger, signal, state, view } = context;
  switch (action.kind) {
    case 'wait':
      if (action.waitMs > 0) await pause(clock, action.waitMs, signal);
      return { kind: 'wait' };
    case 'takeOver':
      if (!state.leads)
        logger.info({}, 'no other node is copying; this node takes over the backup');
      return { kind: 'takeOver' };
    case 'standBy':
    case 'skipUpload':
      return { kind: action.kind };
    case 'readNode': {
      const response = await (state.end === null
        ? view.readStatus(signal)
        : view.readEntriesAfter(state.end.lastEntry, action.waitMs, signal));
      return { kind: 'nodeRead', response };
    }
    case 'writeNote': {
      const { clusterName, lineage } = must(state.epoch, 'a fork belongs to an epoch');
      const at = { ...lineage, epoch: state.settled.throughEpoch + 1, clusterName, address };
      await addNote(context, 'fork', at).catch(ignoreClusterError);
      return { kind: 'writeNote' };
    }
    case 'register':
      return register(context, action.response);
    case 'checkStore':
      if (action.readsMarker) await checkStore(context);
      return checkObjectsAndClaims(context);
    case 'checkFork': {
      const { fork, response } = action;
      const listed = await readStoredEnd(context, response.lineage, fork.index);
      const comparison = await createComparer(context).compareEnd(response, listed);
      const stored = await readStoredEntry(context, response.lineage, fork.index);
      return { kind: 'forkChecked', fork, comparison, listed, stored };
    }
    case 'probePeer': {
      const isFound = await exists(context, action.peer.lastObject);
      if (isFound) await checkCanTakeOver(context, action.response.lineage);
      return { kind: 'peerProbed', address: action.peer.address, isFound };
    }
    case 'pollContinuation': {
      const name = continuationName(action.response.lineage, action.end.lastEntry.index + 1);
      return { kind: 'polled', isContinued: await exists(context, name) };
    }
    case 'verifyEnd':
      return compareEnd(context, action.response);
    case 'upload':
      return upload(context, action.response, action.end);
    case 'uploadSnapshot':
      return uploadSnapshot(context, action.response, action.end);
  }
}

export function ignoreClusterError(error: unknown): null {
  if (!(error instanceof ClusterError)) throw error;
  return null;
}

const exists = async ({ store }: ActionContext, name: string | null): Promise<boolean> =>
  name === null || (await store.read(name, { from: 0, bytes: 1 })) !== null;

/** A standby writes nothing, so it would otherwise find that it cannot only when it is needed. */
async function checkCanTakeOver({ store }: ActionContext, lineage: Lineage): Promise<void> {
  for (const toPrefix of [logPrefix, continuationsPrefix])
    await store.checkWritable?.(toPrefix(lineage));
}

async function register(context: ActionContext, response: NodeResponse): Promise<CopierEvent> {
  const { address, clock, node, signal, state } = context;
  const { clusterName, leads, lineage } = response;
  const { holdsClaims } = await context.readMarker();
  if (state.grant?.refusal === null && (await readEpochState(context, lineage)) === 'begun')
    return { kind: 'stillRegistered' };
  const isStoredByPeer = async (): Promise<boolean> => {
    // The leader's copier decides first, so it does not wait for a report.
    const untilMs = clock.now() + (leads ? 0 : limits.backupTakeoverMs);
    while (!context.isStoredByPeer(lineage) && clock.now() < untilMs) {
      await pause(clock, limits.backupCheckMs, signal);
      signal.throwIfAborted();
    }
    return context.isStoredByPeer(lineage);
  };
  const evidence = { isStoredByPeer, readStartIndex: () => node.readEpochStart({ signal }) };
  const refusal = await enterEpoch(context, { address, clusterName, lineage }, evidence);
  return { kind: 'registered', holdsClaims, refusal };
}

/** A rollback of the store removes the end of the log, and a lifecycle rule its start. */
async function checkObjectsAndClaims(context: ActionContext): Promise<CopierEvent> {
  const { baseName, end, epoch, settled, successor } = context.state;
  if (end !== null) {
    if (!(await exists(context, end.objectName))) return { kind: 'storeChanged', isEndLost: true };
    if (!(await unlessArchived(exists(context, baseName))))
      return { kind: 'storeChanged', isEndLost: false };
  }
  const { lineage } = must(epoch, 'the epoch must be known');
  const claims = await readClaims(context, lineage, settled, successor === null);
  return { kind: 'storeChecked', claims };
}

async function compareEnd(context: ActionContext, response: NodeResponse): Promise<CopierEvent> {
  const { committed, lineage } = response;
  const listed = await readStoredEnd(context, lineage, committed.index);
  const comparison = await createComparer(context).compareEnd(response, listed);
  const restorable =
    comparison === 'behind'
      ? { end: listed, baseName: null }
      : await readRestorableEnd(context, lineage, listed);
  return { kind: 'compared', comparison, listed, ...restorable };
}

const createComparer = ({ signal, state, view }: ActionContext): LogComparer =>
  new LogComparer(view, signal, state.flush !== null);

/** Returns the continuation of another copier, or `null` if this one has claimed the log. */
function claim(context: ActionContext, lineage: Lineage, afterIndex: number, own: Continuation) {
  const { holdsClaims } = must(context.state.grant, 'the epoch must be registered');
  return claimContinuation(context, lineage, afterIndex + 1, own, holdsClaims);
}

/** A rollback during an upload can erase its continuation, which the original of a copy must find. */
const isClaimMissing = async (context: ActionContext, lineage: Lineage, afterIndex: number) =>
  !(await unlessArchived(exists(context, continuationName(lineage, afterIndex + 1))));

async function upload(
  context: ActionContext,
  first: NodeResponse,
  end: StoredLogEnd,
): Promise<CopierEvent> {
  const { signal, state, store, view } = context;
  const { lineage } = first;
  const { index } = end.lastEntry;
  const claimEntries = async (own: NodeResponse): Promise<NodeResponse | null> => {
    const other = await claim(context, lineage, index, createContinuation(own.entries));
    return other === null ? own : createComparer(context).follow(own, other);
  };
  if (!(await exists(context, end.objectName))) return { kind: 'storeChanged', isEndLost: true };
  const response = await claimEntries(await view.readMoreEntries(first, signal));
  if (response === null) return { kind: 'storeChanged', isEndLost: false };
  const clocks = view.takeClockPairs(response);
  const digests = response.digests.filter((digest) => digest.index > state.digestIndex);
  const uploaded = await storeIncrement(context, end, { ...response, digests }, clocks);
  // A rollback of the store during the upload leaves a gap before it, which a copy would not fill.
  if (!(await exists(context, end.objectName))) {
    await store.remove([uploaded.objectName]).catch(ignoreClusterError);
    return { kind: 'storeChanged', isEndLost: true };
  }
  if (state.isEndFromStore && (await isClaimMissing(context, lineage, index)))
    await claimEntries(response);
  const digestIndex = Math.max(state.digestIndex, ...digests.map((digest) => digest.index));
  return { kind: 'uploaded', end: uploaded, digestIndex };
}

/** Stores a full copy because the node has compacted the entries after `end`. */
async function uploadSnapshot(
  context: ActionContext,
  response: NodeResponse,
  end: StoredLogEnd,
): Promise<CopierEvent> {
  const { logger, signal, store, view } = context;
  const { lineage } = response;
  const after = end.lastEntry.index;
  // Follows any continuations whose uploads have not arrived.
  const claimThrough = async ({ index, term }: Position): Promise<void> => {
    for (let at = after; at < index;) {
      const other = await claim(context, lineage, at, { last: { index, term }, hash: noHash });
      if (other === null) return;
      at = other.last.index;
      if ((await createComparer(context).compareContinuationEnd(response, other)) === 'behind')
        throw new ClusterError('ERR_NO_LEADER', `the node has not applied index ${at} yet`);
    }
  };
  const { pieces } = await view.openSnapshot(signal);
  const { meta, name, wallMs } = await storeSnapshot(context, lineage, pieces, async (meta) => {
    await claimThrough(meta);
    return dateAfter(store, end.lastEntryWallMs, await view.dateState(meta, signal));
  });
  if (await isClaimMissing(context, lineage, after)) await claimThrough(meta);
  const { index, term } = meta;
  logger.info(
    { after, index },
    'the log after the last upload was compacted; stored a full copy instead',
  );
  const stored = toFullCopyEnd(name, { index, term, hash: noHash }, wallMs);
  return { kind: 'snapshotUploaded', end: stored, baseName: chunkName(name, 0) };
}
