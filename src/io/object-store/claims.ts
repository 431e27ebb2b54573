import { randomUUID } from 'node:crypto';
import { getErrorCode, sameBytes, utf8 } from '../../base/index.ts';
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
 * It also reads if the test fails, as it does with credentials that may not write to `probe/`.
 */
export function withCheckedClaims(store: ObjectStore, onIgnored: () => void): ObjectStore {
  let isExclusive: boolean | null = null;
  const probe = async (): Promise<boolean | null> => {
    try {
      if (await supportsExclusiveClaims(store)) return true;
    } catch (error) {
      return getErrorCode(error) === 'ERR_STORE_REFUSED' ? false : null;
    }
    onIgnored();
    return false;
  };
  const createIfAbsent = async (name: string, bytes: Uint8Array): Promise<boolean> => {
    isExclusive ??= await probe();
    if (isExclusive) return store.createIfAbsent(name, bytes);
    const before = await store.read(name);
    if (before !== null) return sameBytes(before, bytes);
    if (!(await store.createIfAbsent(name, bytes))) return false;
    // A cache may still report the object as missing, which is no sign of another claim.
    return sameBytes((await store.read(name)) ?? bytes, bytes);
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
