// The leader's record of each follower's progress. This file only updates state and sends nothing.
import type { BootNumber, LogIndex } from '../../base/index.ts';
import { assert, logIndex, nextIndex, noIndex } from '../../base/index.ts';
import type { Progress } from './types.ts';

const noBoot = 0 as BootNumber;

/**
 * Creates the progress of a follower that has not replied yet, assuming that its log ends where the
 * leader's does.
 */
export const createProgress = (lastIndex: LogIndex): Progress => ({
  matched: noIndex,
  next: nextIndex(lastIndex),
  boot: noBoot,
  ticksQuiet: 0,
  active: false,
  commitSent: noIndex,
  nudge: false,
  roundAcked: 0,
  roundTarget: noIndex,
  roundDone: false,
  leaving: null,
  flow: { mode: 'probe', paused: false },
});

/**
 * Records a reply from a follower whose boot number is `boot`.
 *
 * A follower that has restarted may have lost entries, so a higher boot number resets its progress.
 * The first reply needs no reset.
 *
 * @returns false if the reply is from an older boot, whose acknowledged entries may have been lost.
 */
export function recordReply(p: Progress, boot: BootNumber, commitIndex: LogIndex): boolean {
  if (boot < p.boot) return false;
  if (boot > p.boot) {
    if (p.boot !== noBoot) resetProgress(p);
    p.boot = boot;
  }
  p.ticksQuiet = 0;
  if (!p.active) {
    p.active = true;
    p.roundTarget = commitIndex;
    p.roundDone = false;
  }
  return true;
}

function resetProgress(p: Progress): void {
  // The previous match index is still the best place to start probing.
  p.next = nextIndex(p.matched);
  p.matched = noIndex;
  p.commitSent = noIndex;
  p.nudge = false;
  p.roundAcked = 0;
  p.active = false;
  p.flow = { mode: 'probe', paused: false };
}

/** Records that the follower has durably stored the log up to `matched`. */
export function acknowledge(p: Progress, matched: LogIndex, firstIndex: LogIndex): void {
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
      if (p.matched >= p.flow.pending || p.matched + 1 >= firstIndex) toReplicate(p);
      break;
  }
}

/**
 * Finishes a catch-up round once the follower reaches its target, and starts the next (thesis
 * 4.2.1).
 */
export function finishCatchUpRound(p: Progress, commitIndex: LogIndex): void {
  if (!p.active || p.matched < p.roundTarget) return;
  p.roundDone = true;
  p.roundTarget = commitIndex;
}

/**
 * Handles a rejected append: the follower lacks the entry at `previous`, and the logs may agree at
 * `agreeing`.
 *
 * @returns false if the rejection is stale and was ignored.
 */
export function recordRejection(p: Progress, previous: LogIndex, agreeing: LogIndex): boolean {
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

export function toProbe(p: Progress, next: LogIndex, paused: boolean): void {
  assert(p.matched < next, 'R9: 0 <= matched < next');
  p.next = next;
  p.flow = { mode: 'probe', paused };
}

function toReplicate(p: Progress): void {
  p.next = nextIndex(p.matched);
  p.flow = { mode: 'replicate', inFlight: [], inFlightBytes: 0 };
}

/**
 * Switches to sending the snapshot at `pending`, because the entries that the follower needs are
 * compacted.
 */
export function toSnapshot(p: Progress, pending: LogIndex, commitIndex: LogIndex): void {
  p.roundDone = false;
  p.roundTarget = commitIndex;
  p.flow = { mode: 'snapshot', pending, ticksDelivered: null };
}

/**
 * Returns true if the follower is responsive, in replicate mode, and has finished a catch-up round
 * that started after its first reply.
 */
export function isCaughtUp(p: Progress, electionTimeoutTicks: number): boolean {
  return isRecentlyActive(p, electionTimeoutTicks) && p.flow.mode === 'replicate' && p.roundDone;
}

export const isRecentlyActive = (p: Progress, electionTimeoutTicks: number): boolean =>
  p.active && p.ticksQuiet < electionTimeoutTicks;
