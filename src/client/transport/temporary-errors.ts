// Decides which errors pass by themselves.
import { ClusterError, errorCodes } from '../../base/index.ts';

/**
 * Returns true if a retry may succeed. Returns false for a closed client, where every retry would
 * fail immediately.
 */
export const isRetryable = (error: unknown): boolean =>
  error instanceof ClusterError &&
  error.code !== 'ERR_STOPPED' &&
  (error.retry === 'same' || error.retry === 'leader' || error.code === 'ERR_COMPACTED');

/**
 * Returns true for an error of an outage or its consequences, such as a lost lock, after which the
 * work can be tried again. Returns false for one that needs a correction, such as a missing permission,
 * and for a cancelled call or a closed client. If its `effect` is `unknown`, the failed write may have
 * been applied.
 */
export const isTemporary = (error: unknown): boolean =>
  error instanceof ClusterError &&
  error.code !== 'ERR_CANCELLED' &&
  (isRetryable(error) ||
    // Any error from inside `withLock` has an unknown effect, so the code must agree.
    (error.effect === 'unknown' && errorCodes[error.code].effect === 'unknown') ||
    error.code === 'ERR_LOCK_LOST' ||
    error.code === 'ERR_NO_LEASE');

/** Returns true for a full quota or disk. Unlike an outage, that lasts until an operator acts. */
export const isFull = (error: unknown): boolean =>
  error instanceof ClusterError &&
  (error.code === 'ERR_DISK_FULL' || error.code === 'ERR_QUOTA_EXCEEDED');

/** Returns true if the cluster works, but has no room or capacity for the request. */
export const isShortage = (error: unknown): boolean =>
  isFull(error) || (error instanceof ClusterError && error.code === 'ERR_OVERLOADED');

/** Returns true if an outage can cause the error. */
export const isOutage = (error: unknown): boolean => isTemporary(error) && !isShortage(error);

/** Returns true if long-lived work waits and tries again. A full cluster must not end it in all processes at once. */
export const isSurvivable = (error: unknown): boolean => isTemporary(error) || isFull(error);
