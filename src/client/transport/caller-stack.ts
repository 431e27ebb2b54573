import { ClusterError } from '../../base/index.ts';

type V8Error = { readonly captureStackTrace?: (error: Error, above: unknown) => void };

/**
 * Rethrows `error` with the stack of the functions that await it. A `ClusterError` is created in a
 * socket or timer callback, whose stack does not show the caller. Capturing the stack only after a
 * failure costs successful requests nothing.
 */
export function rethrowWithCallerStack(error: unknown): never {
  if (error instanceof ClusterError)
    (Error as V8Error).captureStackTrace?.(error, rethrowWithCallerStack);
  throw error;
}
