import { backoffMs, type Prng } from '../../base/index.ts';

const initialDelayMs = 50;
const delayMsMax = 1000;

/**
 * Returns the delay before retry `n` (from 0). It is drawn from the upper half of a range that
 * doubles from 50 ms to one second, so that the clients of a failed node do not all reconnect at
 * once.
 */
export function retryDelayMs(n: number, prng: Prng): number {
  const spanMs = backoffMs(n, initialDelayMs, delayMsMax);
  return spanMs / 2 + prng.below(spanMs / 2);
}
