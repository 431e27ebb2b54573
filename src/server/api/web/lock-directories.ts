// A client cannot list the files that have a lease, and a page must not walk the whole tree for locks.

import { limits } from '../../../base/index.ts';
import { locateEntry, locksDirectory } from '../../../core/locks/index.ts';
import { isBelow, rootPath } from '../../../core/paths/index.ts';
import type { Scan, TreeState, View } from '../../../core/tree/index.ts';

/** Any hexadecimal name may be the id of an etcd lease. The page checks it. */
const entryName = /\/(?:\d{16}|([0-9a-f]+)=)$/;

/** Returns a few directories that contain all locks that are readable in `view`, apart from those in /lock. */
export function* scanLockDirectories(
  { leases }: Pick<TreeState, 'leases'>,
  view: View,
): Scan<string[]> {
  let directories = new Set<string>();
  let depth = Number.POSITIVE_INFINITY;
  const shorten = (path: string): string =>
    path
      .split('/')
      .slice(0, depth + 1)
      .join('/') || '/';
  for (const key of leases.scan(rootPath, false)) {
    yield 1;
    for (const [path] of (key === null ? undefined : leases.get(key))?.files.entries() ?? []) {
      yield 1;
      const name = entryName.exec(path);
      if (name === null || isBelow(path, locksDirectory)) continue;
      const file = view.files.get(path);
      if (file === undefined) continue;
      const entry = locateEntry({
        path,
        created: file.created,
        changed: file.changed,
        isLeased: true,
        etcdLeaseId: name[1] ?? null,
      });
      if (entry?.hasOwner) directories.add(shorten(entry.lock));
      while (directories.size > limits.webLockDirectoriesMax) {
        depth = Math.max(...Array.from(directories, (each) => each.split('/').length)) - 2;
        directories = new Set(Array.from(directories, shorten));
      }
    }
  }
  return [...directories];
}
