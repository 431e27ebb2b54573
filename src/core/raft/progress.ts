// The leader's record of each follower's progress. This file only updates state and sends nothing.
import type { BootNumber, LogIndex } from '../../base/index.ts';
import { assert, logIndex, nextIndex, noIndex } from '../../base/index.ts';
import type { FollowerProgress } from './types.ts';

const noBoot = 0 as BootNumber;

/**
 * Creates the progress of a follower that has not replied yet, assuming that its log ends where the
 * leader's does.
 */
export const createProgress = (lastIndex: LogIndex): FollowerProgress => ({
  matched: noIndex,
  next: nextIndex(lastIndex),
  boot: noBoot,
  ticksSinceReply: 0,
  hasReplied: false,
  sentCommitIndex: noIndex,
  needsEmptyAppend: false,
  ackedReadRound: 0,
  // The commit index of a new leader may be far behind, or 0 after a restart.
  catchUpTargetIndex: lastIndex,
  hasFinishedCatchUpRound: false,
  pendingRemoval: null,
  flow: { mode: 'probe', isPaused: false },
});

/**
 * Records a reply from a follower whose boot number is `boot`.
 *
 * A follower that has restarted may have lost entries, so a higher boot number resets its progress.
 * The first reply needs no reset.
 *
 * @returns false if the reply is from an older boot, whose acknowledged entries may have been lost.
 */
export function recordReply(p: FollowerProgress, boot: BootNumber, commitIndex: LogIndex): boolean {
  if (boot < p.boot) return false;
  if (boot > p.boot) {
    if (p.boot !== noBoot) resetProgress(p);
    p.boot = boot;
  }
  p.ticksSinceReply = 0;
  if (!p.hasReplied) {
    p.hasReplied = true;
    restartCatchUp(p, commitIndex);
  }
  return true;
}

function restartCatchUp(p: FollowerProgress, commitIndex: LogIndex): void {
  p.hasFinishedCatchUpRound = false;
  if (commitIndex > p.catchUpTargetIndex) p.catchUpTargetIndex = commitIndex;
}

function resetProgress(p: FollowerProgress): void {
  // The previous match index is still the best place to start probing.
  p.next = nextIndex(p.matched);
  p.matched = noIndex;
  p.sentCommitIndex = noIndex;
  p.needsEmptyAppend = false;
  p.ackedReadRound = 0;
  p.hasReplied = false;
  p.flow = { mode: 'probe', isPaused: false };
}

/** Records that the follower has durably stored the log up to `matched`. */
export function acknowledge(p: FollowerProgress, matched: LogIndex, firstIndex: LogIndex): void {
  const isAdvance = matched > p.matched;
  if (isAdvance) p.matched = matched;
  if (p.next <= p.matched) p.next = nextIndex(p.matched);
  switch (p.flow.mode) {
    case 'probe':
      // A reply that neither advances `matched` nor responds to the probe does not show where to
      // resume.
      if (isAdvance || matched === p.next - 1) toReplicate(p);
      break;
    case 'replicate': {
      const flow = p.flow;
      let freed = 0;
      for (const sent of flow.inFlight) {
        if (sent.last > p.matched) break;
        freed++;
        flow.inFlightBytes -= sent.bytes;
      }
      if (freed > 0) flow.inFlight.splice(0, freed);
      break;
    }
    case 'snapshot':
      // If the follower can catch up from the log again, the snapshot is no longer needed.
      if (p.matched >= p.flow.snapshotIndex || p.matched + 1 >= firstIndex) toReplicate(p);
      break;
  }
}

/**
 * Finishes a catch-up round once the follower reaches its target, and starts the next (thesis
 * 4.2.1).
 */
export function finishCatchUpRound(p: FollowerProgress, commitIndex: LogIndex): void {
  if (!p.hasReplied || p.matched < p.catchUpTargetIndex) return;
  p.hasFinishedCatchUpRound = true;
  p.catchUpTargetIndex = commitIndex;
}

/**
 * Handles a rejected append: the follower lacks the entry at `previous`, and the logs may agree at
 * `agreeing`.
 *
 * @returns false if the rejection is stale and was ignored.
 */
export function recordRejection(
  p: FollowerProgress,
  previous: LogIndex,
  agreeing: LogIndex,
): boolean {
  switch (p.flow.mode) {
    case 'probe':
      if (p.next - 1 !== previous) return false;
      break;
    case 'replicate':
      if (previous <= p.matched) return false;
      break;
    case 'snapshot':
      return false;
  }
  const next = Math.max(p.matched + 1, Math.min(previous, agreeing + 1), 1);
  toProbe(p, logIndex(next), false);
  return true;
}

export function toProbe(p: FollowerProgress, next: LogIndex, isPaused: boolean): void {
  assert(p.matched < next, 'R9: 0 <= matched < next');
  p.next = next;
  p.flow = { mode: 'probe', isPaused };
}

function toReplicate(p: FollowerProgress): void {
  p.next = nextIndex(p.matched);
  p.flow = { mode: 'replicate', inFlight: [], inFlightBytes: 0 };
}

/**
 * Switches to sending the snapshot at `snapshotIndex`, because the entries that the follower needs are
 * compacted.
 */
export function toSnapshot(
  p: FollowerProgress,
  snapshotIndex: LogIndex,
  commitIndex: LogIndex,
): void {
  restartCatchUp(p, commitIndex);
  p.flow = { mode: 'snapshot', snapshotIndex, ticksSinceDelivery: null };
}

/**
 * Returns true if the follower is responsive, in replicate mode, and has finished a catch-up round
 * that started after its first reply.
 */
export function isCaughtUp(p: FollowerProgress, electionTimeoutTicks: number): boolean {
  return (
    isRecentlyActive(p, electionTimeoutTicks) &&
    p.flow.mode === 'replicate' &&
    p.hasFinishedCatchUpRound
  );
}

export const isRecentlyActive = (p: FollowerProgress, electionTimeoutTicks: number): boolean =>
  p.hasReplied && p.ticksSinceReply < electionTimeoutTicks;
