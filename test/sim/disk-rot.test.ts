// @slow
import { describe, expect, test } from 'vitest';
import {
  flipBit,
  flipTailBit,
  loseDirectoryEntry,
  loseSector,
  truncateSnapshot,
} from '../../sim/disk/damage.ts';
import { forEachFile } from '../../sim/disk/directory-tree.ts';
import { isNightly, scale } from '../support/scale.ts';
import { WalModel } from './wal-model.ts';

/** To run other seeds: `SIM_DISK_SEEDS=1000-3000 npx vitest run test/sim/disk-rot.test.ts`. */
const [firstSeed = 33, lastSeed = scale(77, 40)] = (process.env['SIM_DISK_SEEDS'] ?? '')
  .split('-')
  .filter(Boolean)
  .map(Number);
const seeds = lastSeed - firstSeed + 1;

/** Returns a log that has survived a few power cuts and then stopped cleanly. */
async function createUsedLog(seed: number): Promise<WalModel> {
  const model = new WalModel(seed, false);
  for (let i = 0; i < 3; i++) {
    await model.live(model.prng.below(300));
    model.disk.powerCut();
  }
  await model.reopen();
  return model;
}

async function forAll(
  damage: (model: WalModel) => string | null | Promise<string | null>,
): Promise<{ whole: number; suspect: number; refused: number }> {
  const outcomes = { whole: 0, suspect: 0, refused: 0 };
  const failed: string[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    let description: string | null = null;
    try {
      const model = await createUsedLog(seed);
      description = await damage(model);
      outcomes[await model.examine()]++;
    } catch (error) {
      failed.push(
        `seed ${seed}, ${description}: ${error instanceof Error ? error.message : error}`,
      );
    }
  }
  expect(failed.length, `${failed.length} of ${seeds}\n${failed.slice(0, 5).join('\n')}`).toBe(0);
  return outcomes;
}

describe('D4: a damaged log', () => {
  test(`recovers fully, reports possible data loss or refuses to open after one flipped bit, for ${seeds} seeds`, async () => {
    const outcomes = await forAll((model) => flipBit(model.disk));
    expect(outcomes.whole).toBeGreaterThan(0);
    // Few seeds damage the last save.
    if (isNightly) expect(outcomes.suspect).toBeGreaterThan(0);
    expect(outcomes.refused).toBeGreaterThan(0);
  }, 600_000);

  test('recovers fully or refuses to open when a disk page is unreadable', async () => {
    const models: WalModel[] = [];
    const outcomes = await forAll((model) => {
      models.push(model);
      return loseSector(model.disk);
    });
    expect(outcomes.whole).toBeGreaterThan(0);
    expect(outcomes.refused).toBeGreaterThan(0);
    expect(outcomes.suspect).toBe(0);
    // All acknowledged data must still exist, in case the page becomes readable again.
    for (const model of models) {
      forEachFile(model.disk.directoryTree.root, (_, file) => file.unreadablePages.clear());
      expect(await model.examine()).toBe('whole');
    }
  }, 600_000);

  test('never loses data silently when the last save is corrupted after a leader replaced the tail', async () => {
    const outcomes = await forAll(async (model) => {
      await model.live(10_000, async (wal) => {
        for (let left = model.prng.below(6); left > 0; left--) await model.act(wal);
        await model.overrule(wal);
        if (model.prng.below(4) === 0) await model.act(wal);
      });
      model.disk.onProcessEnded();
      return flipTailBit(model.disk);
    });
    expect(outcomes.suspect).toBeGreaterThan(seeds / 4);
  }, 600_000);

  test('never loses data silently when a file vanishes', async () => {
    const outcomes = await forAll((model) => loseDirectoryEntry(model.disk));
    expect(outcomes.refused).toBeGreaterThan(seeds / 4);
  }, 600_000);

  test('never loses data silently when the latest snapshot is truncated', async () => {
    const outcomes = await forAll((model) => truncateSnapshot(model.disk));
    expect(outcomes.refused).toBeGreaterThan(0);
  }, 600_000);

  test('never loses data silently after a misdirected write', async () => {
    const outcomes = await forAll(async (model) => {
      const running = model.live(1000, async (wal) => {
        for (let left = model.prng.below(4); left > 0; left--) await model.act(wal);
        model.disk.misdirectNext();
        for (let left = 1 + model.prng.below(2); left > 0; left--) await model.act(wal);
      });
      // The process may run into the damage itself and fail.
      await running.catch((error) => expect(error.code).toBe('ERR_DISK_CORRUPT'));
      model.disk.onProcessEnded();
      return `${model.disk.counts.misdirected} misdirected`;
    });
    expect(outcomes.refused + outcomes.suspect).toBeGreaterThan(seeds / 20);
  }, 600_000);
});

describe('D1: a log whose sync failed', () => {
  test('keeps the entries that it recovered after the failure across a later power cut', async () => {
    const failed: string[] = [];
    for (let seed = firstSeed; seed <= lastSeed; seed++) {
      try {
        const model = await createUsedLog(seed);
        const skipped = model.prng.below(120);
        await model.live(200 + skipped, async (wal) => {
          for (let i = 0; i < 3; i++) await model.act(wal);
          model.disk.failNext('sync');
          for (;;) await model.act(wal);
        });
        model.disk.onProcessEnded();
        await model.live(model.prng.below(200));
        model.disk.powerCut();
        await model.reopen();
      } catch (error) {
        failed.push(`seed ${seed}: ${error instanceof Error ? error.message : error}`);
      }
    }
    expect(failed.length, `${failed.length} of ${seeds}\n${failed.slice(0, 5).join('\n')}`).toBe(0);
  }, 600_000);
});
