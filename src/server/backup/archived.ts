import { ClusterError } from '../../base/index.ts';

/** Returns true if a read failed because the object is in cold storage. */
export const isArchived = (error: unknown): boolean =>
  error instanceof ClusterError &&
  typeof error.cause === 'object' &&
  error.cause !== null &&
  'isArchived' in error.cause;

/** Resolves with `'archived'` instead of failing if `read` needs an object in cold storage. */
export const unlessArchived = <T>(read: Promise<T>): Promise<T | 'archived'> =>
  read.catch((error: unknown) => {
    if (isArchived(error)) return 'archived' as const;
    throw error;
  });
