import type { Glob, Path } from '../../src/core/paths/index.ts';
import {
  type CursorCache,
  listMatches,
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

export const childAt = (view: View, directory: Path, offset: number, cursors: CursorCache) =>
  finish(scanChild(view, directory, offset, cursors));

export const matchAt = (view: View, glob: Glob, offset: number, cursors: CursorCache) =>
  finish(scanItem(listMatches(view, glob), offset, cursors));
