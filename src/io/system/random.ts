import { randomFillSync } from 'node:crypto';
import { assert } from '../../base/index.ts';
import type { Random } from '../interfaces/index.ts';

/** Returns the system's cryptographically secure random source. */
export function systemRandom(): Random {
  return {
    bytes: (count) => {
      assert(count >= 1 && count <= 1024, 'random bytes must be requested in amounts of 1 to 1024');
      return randomFillSync(new Uint8Array(count));
    },
    seed: () => randomFillSync(new Uint32Array(1))[0] ?? 0,
  };
}
