import { ClusterError, limits } from '../../base/index.ts';

/** Somebody has to change something first; the message says what. */
export const refused = (message: string, cause?: unknown): ClusterError =>
  new ClusterError('ERR_STORE_REFUSED', message, { cause });

/** It may pass by itself. */
export const unreachable = (message: string, cause?: unknown): ClusterError =>
  new ClusterError('ERR_STORE_UNREACHABLE', message, { cause });

/** How long a call that moves so many bytes may take. */
export const callMs = (bytes: number): number =>
  limits.storeCallMs + Math.ceil(bytes / limits.storeBytesPerMs);
