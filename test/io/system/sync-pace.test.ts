import { expect, test } from 'vitest';
import { SyncPace } from '../../../src/io/system/sync-pace.ts';

/** Returns the number of pooled syncs before the next inline one. */
function rest(pace: SyncPace): number {
  let count = 0;
  for (; !pace.onTheSpot; count++) pace.pooled();
  return count;
}

/** Records syncs of the given durations. Returns true if the policy stays inline throughout. */
function holds(pace: SyncPace, ...allMs: number[]): boolean {
  for (const ms of allMs) {
    if (!pace.onTheSpot) return false;
    pace.took(ms);
  }
  return pace.onTheSpot;
}

test('syncs inline from the start on a fast disk', () => {
  expect(holds(new SyncPace(), ...Array(1000).fill(0.1))).toBe(true);
});

test('backs off exponentially between inline attempts on a slow disk', () => {
  const pace = new SyncPace();
  const rests: number[] = [];
  for (let i = 0; i < 12; i++) {
    while (pace.onTheSpot) pace.took(8);
    rests.push(rest(pace));
  }
  expect(rests).toEqual([32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 8192, 8192, 8192]);
});

test('switches to the pool after a single stall', () => {
  const pace = new SyncPace();
  expect(holds(pace, ...Array(100).fill(0.1))).toBe(true);
  expect(holds(pace, 51)).toBe(false);
});

test('stays inline under CPU contention if one sync in sixteen is fast', () => {
  const pace = new SyncPace();
  for (let i = 0; i < 100; i++) expect(holds(pace, 20, ...Array(14).fill(3), 0.2)).toBe(true);
});

test('resets the backoff after many fast syncs', () => {
  const pace = new SyncPace();
  for (let i = 0; i < 5; i++) {
    pace.took(60);
    rest(pace);
  }
  expect(holds(pace, ...Array(10_000).fill(0.1))).toBe(true);
  pace.took(60);
  expect(rest(pace)).toBe(32);
});
