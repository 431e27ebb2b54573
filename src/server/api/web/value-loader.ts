import type { ClusterError, InternalErrors } from '../../../base/index.ts';
import { bodyLength, type File } from '../../../core/tree/index.ts';
import type { NodeHandle } from '../../node/index.ts';
import type { MemoryShare } from '../rpc/index.ts';

/** Calls `done` later. Unless it gets an error, the files have their bodies during that call. */
export type ValueLoader = (
  files: readonly File[],
  done: (error: ClusterError | null) => void,
) => void;

/** Creates a loader that waits for memory in `share`, which must never close. */
export function createValueLoader(
  node: Pick<NodeHandle, 'values'>,
  share: MemoryShare,
  errors: InternalErrors,
): ValueLoader {
  return (files, done) => {
    const bytes = files.reduce((sum, file) => sum + bodyLength(file), 0);
    const releaseFiles = node.values.hold();
    share.wait(bytes, () =>
      node.values.load(files, (error) => {
        share.release(bytes);
        releaseFiles();
        errors.runCatching(
          'web',
          'value',
          () => done(error),
          () => {},
        );
      }),
    );
  };
}
