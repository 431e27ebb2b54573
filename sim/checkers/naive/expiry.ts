// The model of files that expire, written from the data model page.
import type { Command, Write } from '../../../src/core/tree/index.ts';
import type { NaiveTree } from './tree.ts';

/** A file with a time to live has this number plus its deadline as its lease. */
export const expiryBase = 1e15;
const ttlMsMax = 366 * 86_400_000;

/** Returns the lease that a write asks for, or `null` if its time to live is invalid. */
export function toAskedLease(
  { clusterTime }: NaiveTree,
  { lease = 0, ttlMs }: { readonly lease?: number; readonly ttlMs?: number },
): number | null {
  if (ttlMs === undefined) return lease;
  return ttlMs >= 1000 && ttlMs <= ttlMsMax ? expiryBase + clusterTime + ttlMs : null;
}

export function mayUseExpiry(tree: NaiveTree, path: string, lease: number): boolean {
  const leftMs = lease - expiryBase - tree.clusterTime;
  const isUsable = tree.fileAt(path)?.lease === lease || (leftMs > 0 && leftMs <= ttlMsMax);
  return tree.behaviourVersion >= 9 && lease >= expiryBase && isUsable;
}

/** Returns true if a count gives its time to live to the counter. */
export function startsWindow(tree: NaiveTree, count: Extract<Write, { kind: 'count' }>): boolean {
  const old = tree.fileAt(count.path);
  return (
    count.ttlMs !== undefined && (old === null || (old.lease === 0 && count.isWindow === true))
  );
}

export function expireFiles(
  tree: NaiveTree,
  { paths, wallSeconds }: Extract<Command, { kind: 'expireFiles' }>,
): void {
  tree.beginCommand({ by: { name: '(expired)', address: '' }, wallSeconds });
  for (const path of paths) {
    const lease = tree.fileAt(path)?.lease ?? 0;
    if (lease >= expiryBase && lease - expiryBase <= tree.clusterTime) tree.delete(path);
  }
}
