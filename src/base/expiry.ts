// A file with a time to live has an expiry in place of a lease. See ADR 50.
import { type LeaseId, leaseId } from './ids.ts';

/** Above every log index, and so above the id of every lease that is granted. */
const firstExpiry = 1e15;

/** Returns true if the `lease` of a file is a time at which it expires, rather than a granted lease. */
export const isExpiry = (lease: number): boolean => lease >= firstExpiry;

export const toExpiry = (deadlineMs: number): LeaseId => leaseId(firstExpiry + deadlineMs);

/** Returns a file's deadline in expiry time: the cluster time plus the time that it has not counted. */
export const getDeadline = (expiry: number): number => expiry - firstExpiry;

/** Returns the time until an expiry, which is 0 if the file is about to be deleted. */
export const getLeftMs = (expiry: number, timeMs: number): number =>
  Math.max(0, getDeadline(expiry) - timeMs);

/** The author of the deletion of an expired file. No account can have this name. */
export const expiryAuthorName = '(expired)';

/** Returns the expiry that the `lease` of a file stands for, or 0. */
export const toExpiryOrZero = (lease: number): number => (isExpiry(lease) ? lease : 0);

/** Returns true for a file that expires, unless it is a lock or a service instance, which must never be written back. */
export const isExpiringData = (path: string, lease = 0): boolean =>
  isExpiry(lease) && !path.startsWith('/lock/') && !path.startsWith('/service/');
