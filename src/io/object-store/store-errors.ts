import { ClusterError, limits } from '../../base/index.ts';

/** Creates a permanent error, which the operator must fix. The message says how. */
export const storeRefusedError = (message: string, cause?: unknown): ClusterError =>
  new ClusterError('ERR_STORE_REFUSED', message, { cause });

/** Creates an error that may be transient. */
export const storeUnreachableError = (message: string, cause?: unknown): ClusterError =>
  new ClusterError('ERR_STORE_UNREACHABLE', message, { cause });

/** Returns the timeout for a call that transfers `bytes`. */
export const callTimeoutMs = (bytes: number): number =>
  limits.storeCallMs + Math.ceil(bytes / limits.storeBytesPerMs);
