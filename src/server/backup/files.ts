import type { Glob, Path } from '../../core/paths/index.ts';
import { bodyLength, walk } from '../../core/tree/index.ts';
import { batchByBytes } from '../values/index.ts';
import type { RestoredState } from './restore.ts';

/** A file in a restored state. */
export type StoredFile = {
  readonly path: Path;
  readonly body: Uint8Array;
  readonly revision: number;
  readonly created: number;
  /** 0 if the file has no lease. */
  readonly lease: number;
};

/** Yields the files of a restored state that match `glob`, in batches and in walk order. */
export async function* walkRestoredFiles(
  { state, values }: RestoredState,
  glob: Glob,
): AsyncGenerator<StoredFile[], void> {
  for (const batch of batchByBytes(walk(state, glob), ({ file }) => bodyLength(file))) {
    const bodies = await values.readBodies(batch.map(({ file }) => file));
    yield batch.map(({ path, file: { changed, created, lease } }, i) => ({
      path,
      body: bodies[i] as Uint8Array,
      revision: changed,
      created,
      lease,
    }));
  }
}
