import { describe, expect, test } from 'vitest';
import { endOf, WalLife } from './disk-life.ts';

/** To run other seeds: `SIM_DISK_SEEDS=1000-3000 npx vitest run test/sim/disk-wal.test.ts`. */
const [firstSeed = 1, lastSeed = 40] = (process.env['SIM_DISK_SEEDS'] ?? '')
  .split('-')
  .filter(Boolean)
  .map(Number);
const seeds = lastSeed - firstSeed + 1;
const endsPerSeed = 5;

type End = 'power cut' | 'kill -9' | 'either';

async function run(seed: number, alone: boolean, end: End): Promise<WalLife> {
  const life = new WalLife(seed, alone);
  for (let i = 0; i < endsPerSeed; i++) {
    // Sometimes crash again while the node is still recovering.
    await life.live(life.chance.below(life.chance.below(3) === 0 ? 20 : 200));
    const cut = end === 'either' ? life.chance.below(2) === 0 : end === 'power cut';
    if (cut) life.disk.powerCut();
    else life.disk.processEnded();
  }
  await life.reopen();
  return life;
}

async function runAll(alone: boolean, end: End): Promise<void> {
  let entries = 0;
  let snapshots = 0;
  let served = 0;
  const failed: string[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    try {
      const life = await run(seed, alone, end);
      entries += endOf(life.state).index;
      served += life.served;
      snapshots += life.state.snapshot.index > 0 ? 1 : 0;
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
    `keeps acknowledged data across ${endsPerSeed} power cuts, for ${seeds} seeds`,
    () => runAll(false, 'power cut'),
    600_000,
  );
  test(
    "keeps a sole voter's acknowledged data across power cuts, and is never suspect",
    () => runAll(true, 'power cut'),
    600_000,
  );
  test('keeps acknowledged data across repeated kills', () => runAll(false, 'kill -9'), 600_000);
  test(
    'keeps what it recovered after a kill across a later power cut',
    () => runAll(false, 'either'),
    600_000,
  );
  test(
    "keeps a sole voter's acknowledged data across kills and power cuts",
    () => runAll(true, 'either'),
    600_000,
  );
});
