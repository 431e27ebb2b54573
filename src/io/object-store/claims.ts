import { randomUUID } from 'node:crypto';
import { sameBytes, utf8 } from '../../base/index.ts';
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

/**
 * Returns a store that tests its conditional writes before the first one. If they are ignored, it
 * calls `onIgnored` and reads before and after each, which detects all but simultaneous claims.
 */
export function withCheckedClaims(store: ObjectStore, onIgnored: () => void): ObjectStore {
  let isExclusive: boolean | null = null;
  const createIfAbsent = async (name: string, bytes: Uint8Array): Promise<boolean> => {
    if (isExclusive === null) {
      isExclusive = await supportsExclusiveClaims(store);
      if (!isExclusive) onIgnored();
    }
    if (isExclusive) return store.createIfAbsent(name, bytes);
    if ((await store.read(name)) === null) await store.createIfAbsent(name, bytes);
    const stored = await store.read(name);
    return stored !== null && sameBytes(stored, bytes);
  };
  return {
    name: store.name,
    createIfAbsent,
    create: (name, bytes) => store.create(name, bytes),
    read: (name, range) => store.read(name, range),
    list: (prefix, after) => store.list(prefix, after),
    listTopDirectories: () => store.listTopDirectories(),
    remove: (names) => store.remove(names),
    nowMs: () => store.nowMs(),
  };
}
