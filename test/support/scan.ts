import type { Glob, Path } from '../../src/core/paths/index.ts';
import {
  type Cursors,
  matchesOf,
  type Scan,
  scanChild,
  scanItem,
  type View,
} from '../../src/core/tree/index.ts';

/** Runs a scan to its end. */
export function finish<T>(scan: Scan<T>): T {
  for (;;) {
    const step = scan.next();
    if (step.done === true) return step.value;
  }
}

export const childAt = (view: View, directory: Path, offset: number, cursors: Cursors) =>
  finish(scanChild(view, directory, offset, cursors));

export const matchAt = (view: View, glob: Glob, offset: number, cursors: Cursors) =>
  finish(scanItem(matchesOf(view, glob), offset, cursors));
