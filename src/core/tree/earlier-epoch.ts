// Adjusts the state that a new epoch inherits from the previous one.
import { decodeUtf8, type LeaseId, type LogIndex, logIndex, noIndex } from '../../base/index.ts';
import { epochFile, keysDirectory } from '../paths/index.ts';
import { Draft } from './draft.ts';
import { advanceKeySpaces, holdKeySpaces, type KeySpaceState } from './keys.ts';
import { leaseDigest } from './lease.ts';
import { LeaseCounts } from './lease-counts.ts';
import { addDigests, zeroDigest } from './snapshot/digest.ts';
import type { TreeState, View } from './state.ts';
import { leaseUsage } from './usage.ts';

/**
 * Returns the state without sessions. Later requests of their clients may be lost, and a request
 * that was already answered must not run again as a new one. The sessions remain as plain leases,
 * with their files. Deadlines are dropped too: an acknowledged keep-alive may be lost, so every
 * lease must last its full length again.
 */
export function withoutSessions(state: TreeState): TreeState {
  let { leases } = state;
  let leasesDigest = zeroDigest;
  let leaseBytes = 0;
  let leaseCounts = new LeaseCounts();
  for (const [key, lease] of state.leases.entries()) {
    const isPlain = lease.session === null && lease.deadline === null;
    const plain = isPlain ? lease : { ...lease, deadline: null, session: null };
    if (plain !== lease) leases = leases.with(key, plain);
    leasesDigest = addDigests(leasesDigest, leaseDigest(plain));
    leaseBytes += leaseUsage(plain);
    leaseCounts = leaseCounts.with(plain);
  }
  return { ...state, leases, leasesDigest, leaseBytes, leaseCounts };
}

/**
 * Returns the state with its key spaces advanced, so that `epoch` cannot reissue a key.
 *
 * @param others the latest known states of this cluster's epochs, or `null` if another copy may
 * continue as this cluster or use the same epoch. In that case all counter-based spaces are held
 * until an operator sets their start.
 */
export function keysInNextEpoch(
  state: TreeState,
  epoch: number,
  others: readonly KeySpaceState[] | null,
): TreeState {
  const draft = new Draft(state);
  // A file at this path predates key spaces and would block all of them.
  if (draft.files.has(keysDirectory)) draft.delete(keysDirectory);
  if (others === null) holdKeySpaces(draft);
  else advanceKeySpaces(epoch, draft, others);
  const { directories, events, fileBytes, files, filesDigest, largeValueBytes, revision } = draft;
  const lastEvent = events.at(-1) ?? state.lastEvent;
  return {
    ...state,
    directories,
    expiringFileCount: draft.expiringFileCount,
    reserved: draft.reserved,
    queues: draft.queues,
    fileBytes,
    files,
    filesDigest,
    largeValueBytes,
    revision,
    lastEvent,
  };
}

/** Returns the log index at which the epoch starts, or 0 in a cluster's first epoch. */
export function getEpochStart({ files }: Pick<View, 'files'>): LogIndex {
  const file = files.get(epochFile);
  const text = file === undefined ? '' : decodeUtf8(file.body);
  return /^[0-9]{1,15}$/.test(text) ? logIndex(Number(text)) : noIndex;
}

/**
 * Returns true if the lease was granted in an earlier epoch. The client may have revoked the lease
 * in entries that were lost, and would then keep it alive unknowingly.
 */
export const isFromEarlierEpoch = (view: Pick<View, 'files'>, lease: LeaseId): boolean =>
  lease < getEpochStart(view);
