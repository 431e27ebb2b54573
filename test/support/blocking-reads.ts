// A node that reads a value without loading it first blocks on the disk. Only offline commands may.
import { expect } from 'vitest';
import { Values } from '../../src/server/values/index.ts';

let count = 0;

// The metrics page is no alternative: a test may have stopped its node, or given it secrets or TLS.
const { stop } = Values.prototype;
Values.prototype.stop = function (this: Values) {
  const belongsToNode = this.events !== null;
  if (belongsToNode) count += this.counts().blockingReads;
  return stop.call(this);
};

/** Checks the nodes of this process that have stopped since the last call. */
export function expectNoBlockingReads(): void {
  const found = count;
  count = 0;
  expect(found, 'doozer_value_blocking_reads_total').toBe(0);
}
