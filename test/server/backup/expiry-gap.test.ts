// The time from which a restored cluster counts its downtime.
import { expect, test } from 'vitest';
import { createBackupFixture, dayMs } from './fixture.ts';

async function restoreAfterStep(stepMs: number) {
  const { busy, copier, fakeCluster, restored } = await createBackupFixture();
  const { wallFrom } = fakeCluster;
  const { one } = copier();
  await busy(2);
  fakeCluster.wallFrom += stepMs;
  await busy(2);
  await one.stop();
  const { clockOriginMs } = await restored({ kind: 'newest' });
  return clockOriginMs && clockOriginMs - wallFrom;
}

test('is that of the last entry, with a margin', async () => {
  expect(await restoreAfterStep(0)).toBe(1000);
});

test('is unknown if the clock was behind at the last entry', async () => {
  expect(await restoreAfterStep(-21 * dayMs)).toBeNull();
});
