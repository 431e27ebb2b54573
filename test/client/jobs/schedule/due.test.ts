import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { findDue } from '../../../../src/client/jobs/schedule/due.ts';
import { scale } from '../../../support/scale.ts';

it('finds the first, the latest and a recent time, as a full list does', async () => {
  const seconds = fc.uniqueArray(fc.nat(400));
  await fc.assert(
    fc.property(seconds, fc.nat(400_000), fc.nat(400_000), (some, afterMs, nowMs) => {
      const times = some.map((second) => second * 1000).sort((a, b) => a - b);
      const next = (ms) => times.find((time) => time > ms) ?? null;
      const missed = times.filter((ms) => ms > afterMs && ms <= nowMs);
      const find = (mode) => findDue(next, mode, { afterMs, untilMs: nowMs, nowMs });
      expect(['all', 'latest', 'none'].map(find)).toEqual([
        missed[0] ?? null,
        missed.at(-1) ?? null,
        missed.findLast((ms) => ms > nowMs - 60_000) ?? null,
      ]);
    }),
    { numRuns: scale(2000) },
  );
});
