// The disk in memory, and the usual outcomes of a power cut on it.

import type { Survival } from '../../sim/disk/image.ts';
import type { Prng } from '../../src/base/index.ts';

export { type MemoryDisk, memoryDisk } from '../../sim/disk/memory-disk.ts';
export type { Survival };

export const allKept: Survival = () => 'kept';
export const allLost: Survival = () => 'lost';
/** Keeps or loses each item at random. One sector in eight is torn. */
export const randomSurvival =
  (prng: Prng): Survival =>
  (what) => {
    if (what === 'sector' && prng.below(8) === 0) return 'torn';
    return prng.below(2) === 0 ? 'kept' : 'lost';
  };
