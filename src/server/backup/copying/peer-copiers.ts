// The copiers of other members, as their reports describe them. Relying on them saves requests to the store.
import { limits } from '../../../base/index.ts';
import type { BackupProgress } from '../../../protocol/index.ts';

export type Peer = {
  readonly address: string;
  readonly leads: boolean;
  readonly storedIndex: number;
  readonly lastObject: string;
  /** When the peer last started a successful check for an attempt to restore the cluster. */
  readonly watchedAtMs: number;
  /** When this node last looked for `lastObject`. One path can be a different directory on each machine. */
  readonly probedAtMs: number;
  /** Since when every probe has missed that object, or `null` if the last one found it. */
  readonly missingSinceMs: number | null;
};

const unprobed = { probedAtMs: -Infinity, missingSinceMs: Infinity };

const listRecent = (peers: readonly Peer[], nowMs: number): Peer[] =>
  peers.filter(({ watchedAtMs }) => watchedAtMs > nowMs - limits.backupStoreCheckMs);

/** Returns the peers that copy into this node's store and have reached it recently. */
export const listActivePeers = (peers: readonly Peer[], nowMs: number): Peer[] =>
  peers.filter(
    ({ missingSinceMs, watchedAtMs }) =>
      missingSinceMs === null && watchedAtMs > nowMs - limits.backupStandbyPollMs,
  );

/** Returns true if a peer copies into another store. A single miss may be due to pruning or a rollback. */
export const hasSeparateStore = (peers: readonly Peer[], nowMs: number): boolean =>
  listRecent(peers, nowMs).some(
    ({ missingSinceMs, probedAtMs }) =>
      missingSinceMs !== null && probedAtMs - missingSinceMs >= limits.backupStandbyPollMs,
  );

export const findPeerToProbe = (peers: readonly Peer[], nowMs: number): Peer | undefined =>
  listRecent(peers, nowMs).find(
    ({ missingSinceMs, probedAtMs }) =>
      nowMs - probedAtMs >=
      (missingSinceMs === null ? limits.backupStoreCheckMs : limits.backupStandbyPollMs),
  );

export function addReport(
  peers: readonly Peer[],
  { address, storedIndex, active }: BackupProgress,
  nowMs: number,
): Peer[] {
  const others = listRecent(peers, nowMs).filter((peer) => peer.address !== address);
  if (active === null || others.length >= limits.membersMax) return others;
  const { checkedAgoMs, lastObject, leads } = active;
  const known = peers.find((peer) => peer.address === address) ?? unprobed;
  const watchedAtMs = nowMs - checkedAgoMs;
  return [...others, { ...known, address, leads, storedIndex, lastObject, watchedAtMs }];
}

export const addProbe = (peer: Peer, isFound: boolean, nowMs: number): Peer => ({
  ...peer,
  probedAtMs: nowMs,
  missingSinceMs: isFound ? null : Math.min(peer.missingSinceMs ?? nowMs, nowMs),
});
