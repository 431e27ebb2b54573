// Lets a node pause in the middle of a large entry. Where it pauses has no effect on the result.

import type { Scan } from './scans.ts';
import type { TreeState } from './state.ts';
import type { File } from './types.ts';

/**
 * Work that yields after each step, which takes about as long as writing or deleting one file. If
 * the next step reads evicted values, it yields their files, which the caller should load first.
 */
export type Steps<T> = Generator<readonly File[] | undefined, T, void>;

/** The next step must run while `neededFiles` are loaded. */
type Pause = { readonly neededFiles: readonly File[] };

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
 * Runs up to `count` steps, and returns a pause if more remain. `before` is the state that they
 * change. It stays readable, but no other change may be applied to it meanwhile.
 */
export function runSteps<T>(steps: Steps<T>, count: number, before: TreeState): T | Pause {
  let neededFiles: readonly File[] | undefined;
  for (let i = 0; i < count && neededFiles === undefined; i++) {
    const step = steps.next();
    if (step.done === true) return step.value;
    neededFiles = step.value;
  }
  // Otherwise the next reader of `before` would have to process all of these writes at once.
  const { files, directories, leases } = before;
  for (const map of [
    files.native,
    directories.shallowChildCounts,
    directories.deepChildCounts,
    leases,
  ])
    map.detachFromUndoLog(Number.POSITIVE_INFINITY);
  return { neededFiles: neededFiles ?? [] };
}
