import { describe, expect, test } from 'vitest';
import { bootNumber, logIndex } from '../../../src/base/index.ts';
import type { FollowerProgress } from '../../../src/core/raft/index.ts';
import {
  acknowledge,
  createProgress,
  finishCatchUpRound,
  isCaughtUp,
  recordRejection,
  recordReply,
  toSnapshot,
} from '../../../src/core/raft/progress.ts';

const one = logIndex(1);
const boot = bootNumber(1);

/**
 * Creates the progress of a follower that has acknowledged `matched` of the leader's 10 entries.
 */
function streaming(matched: number): FollowerProgress {
  const p = createProgress(logIndex(10));
  recordReply(p, boot, logIndex(matched));
  acknowledge(p, logIndex(matched), one);
  return p;
}

function inFlight(p: FollowerProgress, ...lastIndexes: number[]): void {
  if (p.flow.mode !== 'replicate') throw new Error('the follower is not in replicate mode');
  for (const last of lastIndexes) {
    p.flow.inFlight.push({ last: logIndex(last), bytes: 10 });
    p.flow.inFlightBytes += 10;
    p.next = logIndex(last + 1);
  }
}

describe('probe', () => {
  test('starts after the end of the log', () => {
    expect(createProgress(logIndex(10))).toMatchObject({ matched: 0, next: 11, hasReplied: false });
  });

  test.each([
    { previous: 10, agreeing: 10, next: 10, news: true },
    { previous: 10, agreeing: 4, next: 5, news: true },
    { previous: 10, agreeing: 0, next: 1, news: true },
    { previous: 9, agreeing: 4, next: 11, news: false },
  ])('a rejection of $previous with hint $agreeing sets next to $next', (row) => {
    const p = createProgress(logIndex(10));
    expect(recordRejection(p, logIndex(row.previous), logIndex(row.agreeing))).toBe(row.news);
    expect(p.next).toBe(row.next);
  });

  test('switches to replicate mode once the logs match', () => {
    expect(streaming(7)).toMatchObject({ matched: 7, next: 8, flow: { mode: 'replicate' } });
  });

  test('ignores an acknowledgement that is unrelated to the probe', () => {
    const p = createProgress(logIndex(10));
    acknowledge(p, logIndex(0), one);
    expect(p).toMatchObject({ next: 11, flow: { mode: 'probe' } });
  });
});

describe('replicate', () => {
  test('an acknowledgement releases the in-flight appends that it covers', () => {
    const p = streaming(4);
    inFlight(p, 6, 8, 10);
    acknowledge(p, logIndex(8), one);
    expect(p.flow).toEqual({
      mode: 'replicate',
      inFlight: [{ last: 10, bytes: 10 }],
      inFlightBytes: 10,
    });
    expect(p).toMatchObject({ matched: 8, next: 11 });
  });

  test('a stale acknowledgement does not lower matched or next', () => {
    const p = streaming(4);
    inFlight(p, 6);
    acknowledge(p, logIndex(2), one);
    expect(p).toMatchObject({ matched: 4, next: 7 });
  });

  test('a rejection returns to probe mode, no lower than the match index', () => {
    const p = streaming(4);
    inFlight(p, 6, 8);
    expect(recordRejection(p, logIndex(6), logIndex(1))).toBe(true);
    expect(p).toMatchObject({ matched: 4, next: 5, flow: { mode: 'probe' } });
  });

  test('ignores a rejection of an index that has since been acknowledged', () => {
    const p = streaming(4);
    expect(recordRejection(p, logIndex(3), logIndex(1))).toBe(false);
    expect(p.flow.mode).toBe('replicate');
  });
});

describe('snapshot', () => {
  test.each([
    { matched: 3, first: 8, mode: 'snapshot' },
    { matched: 7, first: 8, mode: 'replicate' },
    { matched: 9, first: 12, mode: 'replicate' },
  ])(
    'acknowledging $matched of a log that starts at $first results in $mode mode',
    ({ matched, first, mode }) => {
      const p = createProgress(logIndex(10));
      toSnapshot(p, logIndex(9), logIndex(10));
      acknowledge(p, logIndex(matched), logIndex(first));
      expect(p.flow.mode).toBe(mode);
    },
  );
});

describe('boot', () => {
  test('a higher boot number resets the progress', () => {
    const p = streaming(7);
    expect(recordReply(p, bootNumber(2), logIndex(7))).toBe(true);
    expect(p).toMatchObject({ matched: 0, next: 8, boot: 2, flow: { mode: 'probe' } });
  });

  test('ignores replies from an older boot', () => {
    const p = createProgress(logIndex(10));
    expect(recordReply(p, bootNumber(3), logIndex(0))).toBe(true);
    p.ticksSinceReply = 5;
    expect(recordReply(p, bootNumber(2), logIndex(0))).toBe(false);
    expect(p.ticksSinceReply).toBe(5);
  });
});

describe('catching up', () => {
  test('a round ends when the follower reaches the commit index from its start', () => {
    const p = createProgress(logIndex(6));
    recordReply(p, boot, logIndex(8));
    acknowledge(p, logIndex(7), one);
    finishCatchUpRound(p, logIndex(9));
    expect(isCaughtUp(p, 50)).toBe(false);
    acknowledge(p, logIndex(8), one);
    finishCatchUpRound(p, logIndex(9));
    expect(isCaughtUp(p, 50)).toBe(true);
    expect(p.catchUpTargetIndex).toBe(9);
  });

  test('a restarted leader, which knows no commit index, waits for the log that it started with', () => {
    const p = createProgress(logIndex(10));
    recordReply(p, boot, logIndex(0));
    for (const matched of [1, 9, 10]) {
      acknowledge(p, logIndex(matched), one);
      finishCatchUpRound(p, logIndex(0));
      expect(isCaughtUp(p, 50)).toBe(matched === 10);
    }
  });

  test('an unresponsive follower is not caught up', () => {
    const p = streaming(4);
    finishCatchUpRound(p, logIndex(4));
    p.ticksSinceReply = 50;
    expect(isCaughtUp(p, 50)).toBe(false);
  });

  test('a follower that needs a snapshot starts a new round', () => {
    const p = streaming(4);
    finishCatchUpRound(p, logIndex(4));
    toSnapshot(p, logIndex(9), logIndex(10));
    acknowledge(p, logIndex(9), one);
    finishCatchUpRound(p, logIndex(10));
    expect(isCaughtUp(p, 50)).toBe(false);
  });
});
