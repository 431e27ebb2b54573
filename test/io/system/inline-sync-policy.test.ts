import { expect, test } from 'vitest';
import { InlineSyncPolicy } from '../../../src/io/system/inline-sync-policy.ts';

/** Returns the number of pooled syncs before the next inline one. */
function countPooled(policy: InlineSyncPolicy): number {
  let count = 0;
  for (; !policy.shouldSyncInline; count++) policy.recordPooled();
  return count;
}

/** Records syncs of the given durations. Returns true if the policy stays inline throughout. */
function staysInline(policy: InlineSyncPolicy, ...allMs: number[]): boolean {
  for (const ms of allMs) {
    if (!policy.shouldSyncInline) return false;
    policy.recordInline(ms);
  }
  return policy.shouldSyncInline;
}

test('syncs inline from the start on a fast disk', () => {
  expect(staysInline(new InlineSyncPolicy(), ...Array(1000).fill(0.1))).toBe(true);
});

test('backs off exponentially between inline attempts on a slow disk', () => {
  const policy = new InlineSyncPolicy();
  const backoffs: number[] = [];
  for (let i = 0; i < 12; i++) {
    while (policy.shouldSyncInline) policy.recordInline(8);
    backoffs.push(countPooled(policy));
  }
  expect(backoffs).toEqual([32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 8192, 8192, 8192]);
});

test('switches to the pool after a single stall', () => {
  const policy = new InlineSyncPolicy();
  expect(staysInline(policy, ...Array(100).fill(0.1))).toBe(true);
  expect(staysInline(policy, 51)).toBe(false);
});

test('stays inline under CPU contention if one sync in sixteen is fast', () => {
  const policy = new InlineSyncPolicy();
  for (let i = 0; i < 100; i++)
    expect(staysInline(policy, 20, ...Array(14).fill(3), 0.2)).toBe(true);
});

test('resets the backoff after many fast syncs', () => {
  const policy = new InlineSyncPolicy();
  for (let i = 0; i < 5; i++) {
    policy.recordInline(60);
    countPooled(policy);
  }
  expect(staysInline(policy, ...Array(10_000).fill(0.1))).toBe(true);
  policy.recordInline(60);
  expect(countPooled(policy)).toBe(32);
});
