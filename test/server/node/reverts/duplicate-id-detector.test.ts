import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/base/index.ts';
import { defaultTiming, getPeerIdleMs } from '../../../../src/server/node/index.ts';
import { DuplicateIdDetector } from '../../../../src/server/node/reverts/duplicate-id-detector.ts';

test.each([
  [500, 6000],
  [5000, 12_000],
])('with an election timeout of %i ms, a duplicate is certain after %i ms', (electionMs, ms) => {
  let nowMs = 0;
  const timing = { ...defaultTiming, electionTimeoutTicks: electionMs / defaultTiming.tickMs };
  const detector = new DuplicateIdDetector(() => nowMs, getPeerIdleMs(timing));
  const findings = [0, ms - 1, ms].map((atMs) => {
    nowMs = atMs;
    detector.observe(nodeId('B'.repeat(16)), { isElsewhere: true }, 'N');
    return detector.finding;
  });
  expect(findings).toEqual(['suspected', 'suspected', 'certain']);
});
