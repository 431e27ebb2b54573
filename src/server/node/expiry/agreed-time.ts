import type { Membership, NodeId } from '../../../base/index.ts';
import { quorumValue } from '../../../core/raft/index.ts';

/** The voters that have not responded could add no more than this, so the leader does not wait for them. */
const agreementMs = 1000;

export type AgreedTime = {
  /** X1: a majority has measured at least this time. */
  readonly timeMs: number;
  /** False if the remaining voters could make it much later. */
  readonly isFinal: boolean;
};

/**
 * Returns the time that a majority of the voters has reached, or `null` while the voters that have not
 * responded could set it alone.
 *
 * @param timeByVoter  `null` for a voter whose clock has never been set.
 * @param loggedMs  the time by the log, which has certainly been reached.
 */
export function findAgreedTime(
  membership: Membership,
  timeByVoter: (id: NodeId) => number | null | undefined,
  loggedMs: number,
): AgreedTime | null {
  const withSilentAt = (silentMs: number): number =>
    quorumValue(membership, (id) => {
      const timeMs = timeByVoter(id);
      return timeMs === undefined ? silentMs : Math.max(loggedMs, timeMs ?? 0);
    });
  const [timeMs, latestMs] = [withSilentAt(loggedMs), withSilentAt(Number.POSITIVE_INFINITY)];
  return Number.isFinite(latestMs) ? { timeMs, isFinal: latestMs - timeMs <= agreementMs } : null;
}
