import { describe, expect, test } from 'vitest';
import { limits } from '../../src/base/index.ts';

const named = Object.entries(limits) as [keyof typeof limits, number][];

describe('limits', () => {
  test.each(named)('%s is a positive integer', (_name, value) => {
    expect(Number.isSafeInteger(value) && value > 0).toBe(true);
  });

  test('no minimum or default exceeds its maximum', () => {
    const named = limits as Readonly<Record<string, number>>;
    for (const [name, min] of Object.entries(named)) {
      if (!name.endsWith('Min')) continue;
      const max = named[`${name.slice(0, -3)}Max`];
      if (max !== undefined) expect(min, name).toBeLessThanOrEqual(max);
    }
    expect(limits.historyRevisions).toBeLessThanOrEqual(limits.historyRevisionsMax);
    expect(limits.silenceMinMs).toBeLessThanOrEqual(limits.silenceMs);
    expect(limits.votersMax).toBeLessThanOrEqual(limits.membersMax);
  });

  describe('size limits are consistent', () => {
    test('a request or response with the largest path and value fits in a frame', () => {
      expect(limits.valueBytesMax + limits.pathBytesMax).toBeLessThan(limits.frameBytesMax);
    });

    test('a full batch plus one more response fits in a frame', () => {
      expect(limits.batchBytesMax + limits.valueBytesMax + limits.pathBytesMax).toBeLessThan(
        limits.frameBytesMax,
      );
    });

    test('a full append request plus one more value fits in a frame', () => {
      expect(limits.appendBytesMax + limits.valueBytesMax).toBeLessThan(limits.frameBytesMax);
    });

    test('more than one append request can be in flight to a follower', () => {
      expect(limits.inFlightBytesMax).toBeGreaterThan(limits.appendBytesMax);
    });

    test('the send buffer of a peer exceeds the in-flight limit', () => {
      expect(limits.unsentPeerBytesMax).toBeGreaterThan(limits.inFlightBytesMax);
    });

    test('a snapshot chunk takes less than half a frame', () => {
      expect(limits.snapshotChunkBytesMax).toBeLessThan(limits.frameBytesMax / 2);
    });

    test('the largest entry fits a WAL segment many times', () => {
      expect(limits.valueBytesMax + limits.pathBytesMax).toBeLessThan(limits.segmentBytes / 8);
    });

    test('the log retained before a snapshot is smaller than the snapshot threshold', () => {
      expect(limits.catchUpLogBytes).toBeLessThan(limits.snapshotEveryBytes);
    });
  });

  describe('time limits are consistent', () => {
    const heartbeatMs = limits.heartbeatTicks * limits.tickMs;
    const electionMs = limits.electionTimeoutTicks * limits.tickMs;

    test('a follower misses two heartbeats before it campaigns', () => {
      expect(electionMs).toBeGreaterThan(2 * heartbeatMs);
    });

    test('the jitter after a closed link is shorter than a heartbeat interval', () => {
      expect(limits.linkHintTicksMax).toBeLessThan(limits.heartbeatTicks);
    });

    test('the request timeout covers several elections', () => {
      expect(limits.requestTimeoutMs).toBeGreaterThanOrEqual(4 * electionMs);
    });

    test('an election cannot make a member time out', () => {
      expect(limits.silenceMinMs).toBeGreaterThanOrEqual(2 * electionMs);
      expect(limits.silenceMinMs).toBeGreaterThanOrEqual(10 * heartbeatMs);
    });

    test('work slices are much shorter than a heartbeat interval', () => {
      for (const sliceMs of [limits.applySliceMs, limits.smallBatchSliceMs])
        expect(sliceMs + limits.snapshotSliceMs).toBeLessThan(heartbeatMs / 4);
    });
  });
});
