import { describe, expect, test } from 'vitest';
import { scale } from '../support/scale.ts';
import { getLastPosition, WalModel } from './wal-model.ts';

/** To run other seeds: `SIM_DISK_SEEDS=1000-3000 npx vitest run test/sim/disk-wal.test.ts`. */
const [firstSeed = 1, lastSeed = scale(40, 10)] = (process.env['SIM_DISK_SEEDS'] ?? '')
  .split('-')
  .filter(Boolean)
  .map(Number);
const seeds = lastSeed - firstSeed + 1;
const crashesPerSeed = 5;

type CrashKind = 'power cut' | 'kill -9' | 'either';

async function run(seed: number, alone: boolean, end: CrashKind): Promise<WalModel> {
  const model = new WalModel(seed, alone);
  for (let i = 0; i < crashesPerSeed; i++) {
    // Sometimes crash again while the node is still recovering.
    await model.live(model.prng.below(model.prng.below(3) === 0 ? 20 : 200));
    const cut = end === 'either' ? model.prng.below(2) === 0 : end === 'power cut';
    if (cut) model.disk.powerCut();
    else model.disk.onProcessEnded();
  }
  await model.reopen();
  return model;
}

async function runAll(alone: boolean, end: CrashKind): Promise<void> {
  let entries = 0;
  let snapshots = 0;
  let served = 0;
  const failed: string[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    try {
      const model = await run(seed, alone, end);
      entries += getLastPosition(model.state).index;
      served += model.entriesServed;
      snapshots += model.state.snapshot.index > 0 ? 1 : 0;
    } catch (error) {
      failed.push(`seed ${seed}: ${error instanceof Error ? error.message : error}`);
    }
  }
  expect(failed.length, `${failed.length} of ${seeds}\n${failed.slice(0, 3).join('\n')}`).toBe(0);
  // Check that the random runs covered enough.
  expect(entries).toBeGreaterThan(seeds * 5);
  expect(snapshots).toBeGreaterThan(seeds / 3);
  expect(served).toBeGreaterThan(seeds * 5);
}

describe('D1, D2: a log on the simulated disk', () => {
  test(
    `keeps acknowledged data across ${crashesPerSeed} power cuts, for ${seeds} seeds`,
    () => runAll(false, 'power cut'),
    600_000,
  );
  test(
    "keeps a sole voter's acknowledged data across power cuts, and never reports possible data loss @slow",
    () => runAll(true, 'power cut'),
    600_000,
  );
  test('keeps acknowledged data across repeated kills', () => runAll(false, 'kill -9'), 600_000);
  test(
    'keeps what it recovered after a kill across a later power cut @slow',
    () => runAll(false, 'either'),
    600_000,
  );
  test(
    "keeps a sole voter's acknowledged data across kills and power cuts",
    () => runAll(true, 'either'),
    600_000,
  );
});
