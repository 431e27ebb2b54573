import type { ClusterError, InternalErrors } from '../../../base/index.ts';
import { bodyLength, type File } from '../../../core/tree/index.ts';
import type { Scheduler } from '../../node/index.ts';
import {
  type MemoryShare,
  type ResponseScan,
  type ScanEnvironment,
  ScanRunner,
} from '../rpc/index.ts';

/** Calls `done` later. Unless it gets an error, the files have their bodies during that call. */
export type ValueLoader = (
  files: readonly File[],
  done: (error: ClusterError | null) => void,
) => void;

/** Creates a loader that waits for memory in `scanMemory`, which must never close. */
export function createValueLoader(
  deps: ScanEnvironment & { readonly errors: InternalErrors; readonly scheduler: Scheduler },
  scanMemory: MemoryShare,
): ValueLoader {
  const lane = deps.scheduler.createLane();
  const onException = (error: unknown): void => deps.errors.report('web', error, 'value');
  return (files, done) => {
    function* load(): ResponseScan<void> {
      const bytes = files.reduce((sum, file) => sum + bodyLength(file), 0);
      yield { files, bytes, shouldCache: files.length === 1 };
      done(null);
    }
    const fail = (error: ClusterError): void =>
      deps.errors.runCatching(
        'web',
        'value',
        () => done(error),
        () => {},
      );
    new ScanRunner(deps, { lane, scanMemory, fail, onException }, load(), () => {}).start(false);
  };
}
