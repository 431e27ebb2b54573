// Machines take turns owning a directory under a lock. Some die, some stall and resume long after
// they have lost the lock, and some cannot reach the backup store. No machine may ever start with
// older data than was saved.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ClusterError, createPrng, type Prng } from '../../../../src/base/index.ts';
import type { ObjectStore } from '../../../../src/io/interfaces/index.ts';
import { machines } from './machines.ts';
import { Cluster, stateOf, supervisor } from './supervisors.ts';

/** Runs before each external call, and can stall the process temporarily or forever. */
type Gate = (object: string | null) => Promise<void>;

const gated = (store: ObjectStore, gate: Gate): ObjectStore => ({
  name: store.name,
  create: (...args) => gate(args[0]).then(() => store.create(...args)),
  createIfAbsent: (...args) => gate(args[0]).then(() => store.createIfAbsent(...args)),
  read: (...args) => gate(args[0]).then(() => store.read(...args)),
  async *list(...args) {
    await gate(args[0]);
    yield* store.list(...args);
  },
  remove: (...args) => gate('').then(() => store.remove(...args)),
  nowMs: () => store.nowMs(),
});

/** Draws the point at which a process stalls, and whether it can reach the store. */
function drawFaults(random: Prng) {
  const isStoreUnreachable = random.below(4) === 0;
  let callsLeft = random.below(3) === 0 ? random.below(25) : Number.POSITIVE_INFINITY;
  // The worst point is just before the start becomes visible to other machines.
  const worst = random.below(3) === 0 ? 'started/0' : 'none';
  let markStalled = (): void => undefined;
  let wake = (): void => undefined;
  const untilStalled = new Promise<'still'>((resolve) => {
    markStalled = () => resolve('still');
  });
  const woken = new Promise<void>((resolve) => {
    wake = resolve;
  });
  const gate: Gate = async (object) => {
    if (callsLeft-- <= 0 || object?.startsWith(worst)) {
      markStalled();
      await woken;
    }
    if (object !== null && isStoreUnreachable)
      throw new ClusterError('ERR_STORE_UNREACHABLE', 'The store is away');
  };
  return { gate, untilStalled, wake, isStoreUnreachable };
}

describe('a directory that machines take turns with', () => {
  it.each([3, 8])('never loses saved data (seed %i)', async (seed) => {
    const random = createPrng(seed);
    const { folder, store } = machines();
    const cluster = new Cluster();
    const sleepers = new Map<string, () => void>();
    let version = 0;
    /** The machine that ran last, the version that it had, and the version known to be saved. */
    let last = { machine: '', had: 0, saved: 0, isOnly: true };
    let starts = 0;
    for (let step = 0; step < 25; step++) {
      // A stalled process completes its pending call, and only then learns that it has lost the
      // lock.
      const sleeper = `machine${random.below(9)}`;
      if (sleepers.has(sleeper)) {
        sleepers.get(sleeper)?.();
        sleepers.delete(sleeper);
        await new Promise((turn) => setTimeout(turn, 5));
      }
      // A process that was still stalled on this machine counts as killed.
      const machine = `machine${random.below(3)}`;
      const { root } = folder(machine);
      mkdirSync(root, { recursive: true });
      const { gate, isStoreUnreachable, untilStalled, wake } = drawFaults(random);
      const over = new AbortController();
      const directories = [{ root, store: gated(store, gate) }];
      const one = supervisor(stateOf(root), { cluster, directories, gate: () => gate(null) });
      const noteBefore = cluster.note;
      const isReady = await Promise.race([one.start(over.signal), untilStalled]);
      over.abort();
      sleepers.set(machine, wake);
      if (isReady !== true) {
        // The process may have been about to start the program, and may have recorded that in the
        // cluster or the store.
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
      if (!isSame && last.isOnly) expect(isStoreUnreachable, where).toBe(false);
      writeFileSync(file, String(++version));
      last = { machine, had: version, saved: isSame ? last.saved : has, isOnly: true };
      if (random.below(3) === 0) continue;
      const isSaved = await Promise.race([one.saveFinal(), untilStalled]);
      if (isSaved === true) last = { ...last, saved: version };
    }
    expect(starts).toBeGreaterThan(5);
    for (const wake of sleepers.values()) wake();
  });
});
