import type { Glob, Path } from '../../core/paths/index.ts';
import { type TreeState, walk } from '../../core/tree/index.ts';

/** A file in a restored state. */
export type StoredFile = {
  readonly path: Path;
  readonly body: Uint8Array;
  readonly revision: number;
  readonly created: number;
  /** 0 if the file has no lease. */
  readonly lease: number;
};

/** Yields the files of a restored state that match `glob`, in walk order. */
export function* walkRestoredFiles(state: TreeState, glob: Glob): Generator<StoredFile, void> {
  for (const { path, file } of walk(state, glob)) {
    const { body, changed, created, lease } = file;
    yield { path, body, revision: changed, created, lease };
  }
}
