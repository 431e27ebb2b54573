import { expect, test } from 'vitest';
import { createSuspendAwareClock } from '../../src/base/index.ts';

const hourMs = 3_600_000;

function machine() {
  const clocks = { steady: 500, wall: 1_800_000_000_000, boot: 7_000_004 };
  const now = createSuspendAwareClock({
    monotonicMs: () => clocks.steady,
    wallMs: () => Math.floor(clocks.wall),
    // The boot clock has a resolution of 10 ms.
    uptimeSeconds: () => Math.floor(clocks.boot / 10) / 100,
  });
  const began = now() - clocks.boot;
  /** Advances the clocks and returns how far the tested clock is ahead of the true time. */
  return ({ ms = 0.7, asleepMs = 0, setMs = 0 }) => {
    clocks.steady += ms;
    clocks.boot += ms + asleepMs;
    clocks.wall += ms + asleepMs + setMs;
    return now() - clocks.boot - began;
  };
}

test.each([
  ['includes the time that the machine was suspended', 'asleepMs', [hourMs, 3007, 24 * hourMs]],
  ['is almost unaffected by wall clock adjustments', 'setMs', [hourMs, -5 * hourMs, 100]],
])('%s', (_, what, all) => {
  const advance = machine();
  for (const ms of all) {
    for (let i = 0; i < 10; i++) expect(advance({})).toBeGreaterThan(-0.001);
    const aheadMs = advance({ [what]: ms });
    expect(aheadMs).toBeGreaterThan(-0.001);
    expect(aheadMs).toBeLessThan(21);
  }
});
