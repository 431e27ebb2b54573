import { isExpiry } from '../../base/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { parseServicePath } from '../../core/services/index.ts';
import type { ListedFile } from './listing.ts';

/** An entry in the queue of a lock or election is named by its revision. */
const queueEntry = /\/[0-9]{16}$/;
/** etcd's clients name theirs by the lease id, in hexadecimal. */
const etcdQueueEntry = /^\/etcd\/.*\/[0-9a-f]{12,16}=$/;

/**
 * Returns true for the file of a lock, an election or a service instance. It stands for a running
 * program, so a copy without the lease would block a lock for ever or name a dead instance.
 */
export const isPresenceFile = ({ lease = 0, path }: Pick<ListedFile, 'lease' | 'path'>): boolean =>
  lease !== 0 &&
  ((queueEntry.test(path) && !isExpiry(lease)) ||
    etcdQueueEntry.test(path) ||
    parseServicePath(path as Path)?.isWeight === false);
