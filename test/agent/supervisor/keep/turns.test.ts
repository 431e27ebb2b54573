// Machines take turns owning a directory under a lock. Some die, some stall and resume long after
// they have lost the lock, some cannot reach the backup store, and some reboot, also from an image
// of any machine's disk. No machine may ever start without data that was saved.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ClusterError, createPrng, type Prng } from '../../../../src/base/index.ts';
import type { ObjectStore } from '../../../../src/io/interfaces/index.ts';
import { scale } from '../../../support/scale.ts';
import { machines } from './machines.ts';
import { Cluster, stateOf, supervisor, takeImage } from './supervisors.ts';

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
  const seeds = Array.from({ length: scale(20, 2) }, (_, i) => i + 3);
  it.each(seeds)('never loses saved data (seed %i)', async (seed) => {
    const random = createPrng(seed);
    const { folder, store } = machines();
    const cluster = new Cluster();
    const sleepers = new Map<string, () => Promise<unknown>>();
    const boots = new Map<string, string>();
    const images: ((root: string) => void)[] = [];
    let version = 0;
    /** The machine that ran last, the version that it had, and the version known to be saved. */
    let last = { machine: '', had: 0, saved: 0, isOnly: true };
    let starts = 0;
    for (let step = 0; step < 30; step++) {
      // A stalled process completes its pending call, and only then learns that it has lost the
      // lock.
      const sleeper = `machine${random.below(9)}`;
      await sleepers.get(sleeper)?.();
      sleepers.delete(sleeper);
      // A process that was still stalled on this machine counts as killed.
      const machine = `machine${random.below(3)}`;
      const { root } = folder(machine);
      mkdirSync(root, { recursive: true });
      const isRestored = images.length > 0 && random.below(4) === 0;
      if (isRestored) {
        images[Math.max(0, images.length - 1 - random.below(3))](root);
        last = { ...last, isOnly: false };
      }
      if (isRestored || random.below(3) === 0) boots.set(machine, `boot ${step}`);
      const { gate, isStoreUnreachable, untilStalled, wake } = drawFaults(random);
      const over = new AbortController();
      const one = supervisor(stateOf(root), {
        cluster,
        boot: boots.get(machine),
        directories: [{ root, store: gated(store, gate) }],
        gate: () => gate(null),
      });
      const succeeds = async (work: Promise<boolean>) => {
        sleepers.set(machine, () => {
          wake();
          return work;
        });
        return (await Promise.race([work, untilStalled])) === true;
      };
      const noteBefore = cluster.note;
      const isReady = await succeeds(one.start(over.signal));
      over.abort();
      const where = `step ${step} on ${machine}, after ${JSON.stringify(last)}: ${one.lines}`;
      // Only an image can make the data diverge.
      if (images.length === 0) expect(one.view()?.question ?? null, where).toBeNull();
      if (!isReady) {
        // The process may have been about to start the program, and may have recorded that in the
        // cluster or the store.
        if (cluster.note !== noteBefore) last = { ...last, isOnly: false };
        continue;
      }
      starts += 1;
      const file = join(root, 'versions');
      const history = existsSync(file) ? readFileSync(file, 'utf8').split(' ').map(Number) : [0];
      const has = history.at(-1);
      expect(history, where).toContain(last.saved);
      const isSame = machine === last.machine;
      if (isSame && last.isOnly) expect(has, where).toBe(last.had);
      if (!isSame && last.isOnly) expect(isStoreUnreachable, where).toBe(false);
      const isLoaded = one.lines.some((line) => line.includes('was loaded'));
      last = { machine, had: has, saved: isLoaded ? has : last.saved, isOnly: true };
      for (const save of [one.save, one.saveFinal]) {
        writeFileSync(file, [...history, ++version].join(' '));
        history.push(version);
        last = { ...last, had: version };
        if (random.below(5) === 0) images.push(takeImage(root));
        if (random.below(4) === 0 || !(await succeeds(save()))) break;
        last = { ...last, saved: version };
      }
    }
    expect(starts).toBeGreaterThan(5);
    for (const finish of sleepers.values()) await finish();
  });
});
