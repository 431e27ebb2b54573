import { describe, expect, test } from 'vitest';
import { loseName, loseSector, rot, rotTail, truncateSnapshot } from '../../src/sim/disk/damage.ts';
import { eachFile } from '../../src/sim/disk/names.ts';
import { WalLife } from './disk-life.ts';

/** To run other seeds: `SIM_DISK_SEEDS=1000-3000 npx vitest run test/sim/disk-rot.test.ts`. */
const [firstSeed = 33, lastSeed = 77] = (process.env['SIM_DISK_SEEDS'] ?? '')
  .split('-')
  .filter(Boolean)
  .map(Number);
const seeds = lastSeed - firstSeed + 1;

/** Returns a log that has survived a few power cuts and then stopped cleanly. */
async function lived(seed: number): Promise<WalLife> {
  const life = new WalLife(seed, false);
  for (let i = 0; i < 3; i++) {
    await life.live(life.chance.below(300));
    life.disk.powerCut();
  }
  await life.reopen();
  return life;
}

async function forAll(
  damage: (life: WalLife) => string | null | Promise<string | null>,
): Promise<{ whole: number; suspect: number; refused: number }> {
  const outcomes = { whole: 0, suspect: 0, refused: 0 };
  const failed: string[] = [];
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    let what: string | null = null;
    try {
      const life = await lived(seed);
      what = await damage(life);
      outcomes[await life.examine()]++;
    } catch (error) {
      failed.push(`seed ${seed}, ${what}: ${error instanceof Error ? error.message : error}`);
    }
  }
  expect(failed.length, `${failed.length} of ${seeds}\n${failed.slice(0, 5).join('\n')}`).toBe(0);
  return outcomes;
}

describe('D4: a damaged log', () => {
  test(`is intact, suspect or rejected after one flipped bit, for ${seeds} seeds`, async () => {
    const outcomes = await forAll((life) => rot(life.disk));
    expect(outcomes.whole).toBeGreaterThan(0);
    expect(outcomes.suspect).toBeGreaterThan(0);
    expect(outcomes.refused).toBeGreaterThan(0);
  }, 600_000);

  test('is intact or rejected when a page is unreadable', async () => {
    const lives: WalLife[] = [];
    const outcomes = await forAll((life) => {
      lives.push(life);
      return loseSector(life.disk);
    });
    expect(outcomes.whole).toBeGreaterThan(0);
    expect(outcomes.refused).toBeGreaterThan(0);
    expect(outcomes.suspect).toBe(0);
    // All acknowledged data must still exist, in case the page becomes readable again.
    for (const life of lives) {
      eachFile(life.disk.names.root, (_, file) => file.unreadable.clear());
      expect(await life.examine()).toBe('whole');
    }
  }, 600_000);

  test('never loses data silently when the last save is corrupted after a leader replaced the tail', async () => {
    const outcomes = await forAll(async (life) => {
      await life.live(10_000, async (wal) => {
        for (let left = life.chance.below(6); left > 0; left--) await life.act(wal);
        await life.overrule(wal);
        if (life.chance.below(4) === 0) await life.act(wal);
      });
      life.disk.processEnded();
      return rotTail(life.disk);
    });
    expect(outcomes.suspect).toBeGreaterThan(seeds / 4);
  }, 600_000);

  test('never loses data silently when a file vanishes', async () => {
    const outcomes = await forAll((life) => loseName(life.disk));
    expect(outcomes.refused).toBeGreaterThan(seeds / 4);
  }, 600_000);

  test('never loses data silently when the latest snapshot is truncated', async () => {
    const outcomes = await forAll((life) => truncateSnapshot(life.disk));
    expect(outcomes.refused).toBeGreaterThan(0);
  }, 600_000);

  test('never loses data silently after a misdirected write', async () => {
    const outcomes = await forAll(async (life) => {
      const living = life.live(1000, async (wal) => {
        for (let left = life.chance.below(4); left > 0; left--) await life.act(wal);
        life.disk.misdirectNext();
        for (let left = 1 + life.chance.below(2); left > 0; left--) await life.act(wal);
      });
      // The process may run into the damage itself and fail.
      await living.catch((error) => expect(error.code).toBe('ERR_DISK_CORRUPT'));
      life.disk.processEnded();
      return `${life.disk.counts.misdirected} misdirected`;
    });
    expect(outcomes.refused + outcomes.suspect).toBeGreaterThan(seeds / 20);
  }, 600_000);
});

describe('D1: a log whose sync failed', () => {
  test('keeps what it then recovered across a later power cut', async () => {
    const failed: string[] = [];
    for (let seed = firstSeed; seed <= lastSeed; seed++) {
      try {
        const life = await lived(seed);
        const skipped = life.chance.below(120);
        await life.live(200 + skipped, async (wal) => {
          for (let i = 0; i < 3; i++) await life.act(wal);
          life.disk.failNext('sync');
          for (;;) await life.act(wal);
        });
        life.disk.processEnded();
        await life.live(life.chance.below(200));
        life.disk.powerCut();
        await life.reopen();
      } catch (error) {
        failed.push(`seed ${seed}: ${error instanceof Error ? error.message : error}`);
      }
    }
    expect(failed.length, `${failed.length} of ${seeds}\n${failed.slice(0, 5).join('\n')}`).toBe(0);
  }, 600_000);
});
