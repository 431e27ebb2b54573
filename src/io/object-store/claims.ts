import { randomUUID } from 'node:crypto';
import { utf8 } from '../../base/index.ts';
import type { ObjectStore } from '../interfaces/index.ts';

/**
 * Returns true if a second claim of the same name fails. Some servers and file systems overwrite
 * the first instead.
 */
export async function supportsExclusiveClaims(store: ObjectStore): Promise<boolean> {
  const name = `probe/${randomUUID()}`;
  try {
    return (
      (await store.createIfAbsent(name, utf8('first'))) &&
      !(await store.createIfAbsent(name, utf8('second')))
    );
  } finally {
    // Without permission to delete, the probe leaves a few bytes behind.
    await store.remove([name]).catch(() => {});
  }
}
