import type { Instance, ListedInstance } from '../../core/services/index.ts';

type RegisteredInstance = ListedInstance & { readonly instance: Instance };

const isRegistered = (listed: ListedInstance): listed is RegisteredInstance =>
  listed.instance !== null && listed.trouble === null && !listed.isGone;

/**
 * Compares a service's instances before and after a change, and returns the addresses that were
 * lost: they are no longer registered, and are not expected to finish their requests.
 *
 * @param isAuthorlessDelete  the change is the deletion of a file, and names no client.
 */
export function findLostAddresses(
  before: readonly ListedInstance[],
  after: readonly ListedInstance[],
  isAuthorlessDelete: boolean,
): readonly string[] {
  const remaining = after.filter(isRegistered);
  const ids = new Set(remaining.map(({ id }) => id));
  const addresses = new Set(remaining.map(({ instance }) => instance.address));
  const isLost = ({ id, instance, sinceMs }: RegisteredInstance): boolean => {
    if (addresses.has(instance.address)) return false;
    // A singleton's file lasts as long as its lock, and its program must not outlive that.
    if (instance.isSingle) return true;
    if (instance.state === 'draining') return false;
    // A cluster that records no authors gives no time for a write, and its deletions all look alike.
    const hasExpired = isAuthorlessDelete && sinceMs !== null;
    return hasExpired || ids.has(id);
  };
  return before
    .filter(isRegistered)
    .filter(isLost)
    .map(({ instance }) => instance.address);
}
