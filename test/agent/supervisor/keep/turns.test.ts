// Machines take turns with a folder, under a lock. Some die, some stand still in the middle and go on when their turn is
// long over, and some cannot reach the store. None may ever start with less than was saved.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Turn } from '../../../../src/agent/supervisor/cluster.ts';
import { RunFolder } from '../../../../src/agent/supervisor/index.ts';
import { Keeping } from '../../../../src/agent/supervisor/keep/keeping.ts';
import { keptViews } from '../../../../src/agent/supervisor/keep/views.ts';
import { ClusterError, type Prng, prng } from '../../../../src/base/index.ts';
import type { ObjectStore } from '../../../../src/io/interfaces/index.ts';
import { machines, never, sealing } from './machines.ts';

/** What a process does at each call to the outside: it may stand still there, for good or for a while. */
type Gate = (object: string | null) => Promise<void>;

const gated = (store: ObjectStore, gate: Gate): ObjectStore => ({
  name: store.name,
  create: (...args) => gate(args[0]).then(() => store.create(...args)),
  claim: (...args) => gate(args[0]).then(() => store.claim(...args)),
  read: (...args) => gate(args[0]).then(() => store.read(...args)),
  async *list(...args) {
    await gate(args[0]);
    yield* store.list(...args);
  },
  remove: (...args) => gate('').then(() => store.remove(...args)),
  nowMs: () => store.nowMs(),
});

/** The cluster as far as it matters here: whose turn it is, and the note of who started last. */
class Cluster {
  token = 0;
  note: string | null = null;

  lastStart(gate: Gate) {
    return ({ token }: Turn) => ({
      read: () => gate(null).then(() => this.note),
      write: async () => {
        await gate(null);
        if (token !== this.token) throw new Error('the lock is lost');
        this.note = `note of ${token}`;
        return this.note;
      },
    });
  }
}

/** When a process stands still, and whether the store is away for it. */
function trouble(random: Prng) {
  const isAway = random.below(4) === 0;
  let callsLeft = random.below(3) === 0 ? random.below(25) : Number.POSITIVE_INFINITY;
  // The worst moment is the one before others hear of it.
  const worst = random.below(3) === 0 ? 'started/0' : 'none';
  let stand = (): void => undefined;
  let wake = (): void => undefined;
  const still = new Promise<'still'>((resolve) => {
    stand = () => resolve('still');
  });
  const woken = new Promise<void>((resolve) => {
    wake = resolve;
  });
  const gate: Gate = async (object) => {
    if (callsLeft-- <= 0 || object?.startsWith(worst)) {
      stand();
      await woken;
    }
    if (object !== null && isAway)
      throw new ClusterError('ERR_STORE_UNREACHABLE', 'The store is away');
  };
  return { gate, still, stand, wake, isAway };
}

describe('a folder that machines take turns with', () => {
  it.each([3, 8])('never goes back behind what was saved (seed %i)', async (seed) => {
    const random = prng(seed);
    const { folder, store } = machines();
    const cluster = new Cluster();
    const sleepers = new Map<string, () => void>();
    let version = 0;
    /** Who ran the program last, what it had then, and what of it was saved for certain. */
    let last = { machine: '', had: 0, saved: 0, isOnly: true };
    let starts = 0;
    for (let step = 0; step < 25; step++) {
      // One that stood still does what it was about to do, and learns then that its turn is over.
      const sleeper = `machine${random.below(9)}`;
      if (sleepers.has(sleeper)) {
        sleepers.get(sleeper)?.();
        sleepers.delete(sleeper);
        await new Promise((turn) => setTimeout(turn, 5));
      }
      // Who stood still there was killed for it.
      const machine = `machine${random.below(3)}`;
      const { root } = folder(machine);
      const run = new RunFolder(join(root, '..', `state of ${machine}`), 'shop');
      run.make();
      mkdirSync(root, { recursive: true });
      const { gate, isAway, stand, still, wake } = trouble(random);
      const over = new AbortController();
      const { signal } = over;
      const turn = { token: ++cluster.token, env: {}, ending: signal, over: signal };
      const place = { root, store: gated(store, gate), sealing, isCopy: false };
      const lastStart = cluster.lastStart(gate);
      const plan = { places: [place], commands: null, beforeSave: null, cwd: root, env: {} };
      const keeping = new Keeping(run, { ...plan, lastStart });
      const noteBefore = cluster.note;
      const say = (line: string) => line.includes('it waits') && stand();
      const isReady = await Promise.race([keeping.prepare(turn, say, signal), still]);
      sleepers.set(machine, () => {
        wake();
        over.abort();
      });
      if (isReady !== true) {
        // It may have been about to start, and the cluster or the store heard of it.
        if (cluster.note !== noteBefore) last = { ...last, isOnly: false };
        continue;
      }
      starts += 1;
      const file = join(root, 'version');
      const has = existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0;
      const where = `start ${starts} on ${machine}, after ${JSON.stringify(last)}`;
      expect(has, where).toBeGreaterThanOrEqual(last.saved);
      const isSame = machine === last.machine;
      if (isSame && last.isOnly) expect(has, where).toBe(last.had);
      if (!isSame && last.isOnly) expect(isAway, where).toBe(false);
      writeFileSync(file, String(++version));
      last = { machine, had: version, saved: isSame ? last.saved : has, isOnly: true };
      if (random.below(3) === 0) continue;
      await Promise.race([keeping.leave(() => undefined, never), still]);
      if (keptViews(run)[0]?.problem === null && !isAway) {
        const isSaved = (await Promise.race([still, Promise.resolve('moves')])) === 'moves';
        if (isSaved) last = { ...last, saved: version };
      }
    }
    expect(starts).toBeGreaterThan(5);
    for (const wake of sleepers.values()) wake();
  });
});
