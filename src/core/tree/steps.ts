// Lets a node pause in the middle of a large entry. Where it pauses has no effect on the result.

import type { Scan } from './scans.ts';
import type { TreeState } from './state.ts';

/** Work that yields after each step, which takes about as long as writing or deleting one file. */
export type Steps<T> = Generator<void, T, void>;

/** Yields once for each unit of cost that `scan` reports. */
export function* toSteps<T>(scan: Scan<T>): Steps<T> {
  for (;;) {
    const step = scan.next();
    if (step.done === true) return step.value;
    for (let i = 0; i < step.value; i++) yield;
  }
}

export function runAllSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/**
 * Runs up to `count` steps, and returns `null` if more remain. `before` is the state that they
 * change. It stays readable, but no other change may be applied to it meanwhile.
 */
export function runSteps<T>(steps: Steps<T>, count: number, before: TreeState): T | null {
  for (let i = 0; i < count; i++) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
  // Otherwise the next reader of `before` would have to process all of these writes at once.
  const { files, directories, leases } = before;
  for (const map of [files, directories.shallowChildCounts, directories.deepChildCounts, leases])
    map.detachFromUndoLog(Number.POSITIVE_INFINITY);
  return null;
}
