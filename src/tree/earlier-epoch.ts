// What is left of an earlier epoch in the state with which the next one begins.
import { type LeaseId, type LogIndex, logIndex, noIndex, textOf } from '../base/index.ts';
import { epochFile, keysFolder } from '../paths/index.ts';
import { addDigests, noDigest } from './digest.ts';
import { Draft } from './draft.ts';
import { beginKeysOf, hold, type KeysKnown } from './keys.ts';
import { leaseDigest } from './lease.ts';
import type { TreeState, View } from './state.ts';
import { leaseUsage } from './usage.ts';

/**
 * The state without its sessions: what their clients sent since is lost, and a request that was answered must not be taken
 * for a new one. As leases they stay, with their files. Deadlines are dropped too: a keep-alive that was acknowledged
 * since may be lost, so every lease must last its full length once more.
 */
export function withoutSessions(state: TreeState): TreeState {
  let { leases } = state;
  let leasesDigest = noDigest;
  let leaseBytes = 0;
  for (const [key, lease] of state.leases.entries()) {
    const isPlain = lease.session === null && lease.deadline === null;
    const plain = isPlain ? lease : { ...lease, deadline: null, session: null };
    if (plain !== lease) leases = leases.with(key, plain);
    leasesDigest = addDigests(leasesDigest, leaseDigest(plain));
    leaseBytes += leaseUsage(plain);
  }
  return { ...state, leases, leasesDigest, leaseBytes };
}

/**
 * The state with key spaces that give nothing in `epoch` which was given before.
 *
 * @param others  the newest states that are known of this cluster's epochs. `null`: others may go on as this cluster, or with
 *   this very epoch; then all that counts is held until somebody says where it begins.
 */
export function keysInNextEpoch(
  state: TreeState,
  epoch: number,
  others: readonly KeysKnown[] | null,
): TreeState {
  const draft = new Draft(state);
  // From before there were keys. It is in the way of every space.
  if (draft.files.has(keysFolder)) draft.delete(keysFolder);
  if (others === null) hold(draft);
  else beginKeysOf(epoch, draft, others);
  const { directories, events, fileBytes, files, filesDigest, revision } = draft;
  const lastEvent = events.at(-1) ?? state.lastEvent;
  return { ...state, directories, fileBytes, files, filesDigest, revision, lastEvent };
}

/** Where the epoch begins; 0 in a cluster's first. */
function firstIndex({ files }: Pick<View, 'files'>): LogIndex {
  const file = files.get(epochFile);
  const text = file === undefined ? '' : textOf(file.body);
  return /^[0-9]{1,15}$/.test(text) ? logIndex(Number(text)) : noIndex;
}

/**
 * A lease that was granted in an earlier epoch: its holder may have given it up since, and would keep it alive without
 * knowing.
 */
export const isOfEarlierEpoch = (view: Pick<View, 'files'>, lease: LeaseId): boolean =>
  lease < firstIndex(view);
