// The model of files that expire, written from the data model page.
import {
  ancestorPaths,
  comparePaths,
  type Path,
  parsePath,
} from '../../../src/core/paths/index.ts';
import type { CommandEnvelope, Write } from '../../../src/core/tree/index.ts';
import type { NaiveFile, NaiveTree } from './tree.ts';

/** A file with a time to live has this number plus its deadline as its lease. */
export const expiryBase = 1e15;
const ttlMsMax = 366 * 86_400_000;

/** Returns the lease that a write asks for, or `null` if its time to live is invalid. */
export function toAskedLease(
  { expiryTime }: NaiveTree,
  { lease = 0, ttlMs }: { readonly lease?: number; readonly ttlMs?: number },
): number | null {
  if (ttlMs === undefined) return lease;
  return ttlMs >= 1000 && ttlMs <= ttlMsMax ? expiryBase + expiryTime + ttlMs : null;
}

export function mayUseExpiry(tree: NaiveTree, path: string, lease: number): boolean {
  const leftMs = lease - expiryBase - tree.expiryTime;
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

export const isDue = (file: NaiveFile | null, timeMs: number): boolean =>
  file !== null && file.lease >= expiryBase && file.lease - expiryBase <= timeMs;

export function expireFiles(tree: NaiveTree, paths: readonly Path[], wallSeconds: number): void {
  for (const path of paths)
    if (isDue(tree.fileAt(path), tree.expiryTime)) tree.expire(path, wallSeconds);
}

/** From behaviour version 10, a command first deletes the overdue files that it names, or that are in the way of its writes. */
export function expireNamedFiles(tree: NaiveTree, { command, wallSeconds }: CommandEnvelope): void {
  if (tree.behaviourVersion < 10) return;
  const steps =
    command.kind === 'transaction'
      ? [...command.compares, ...command.ifTrue, ...command.ifFalse]
      : [command];
  for (const step of steps) {
    const path =
      'prefix' in step ? parsePath(`${step.prefix}0`) : 'path' in step ? step.path : null;
    if (path === null || step.kind === 'deleteTree') continue;
    const isWrite = 'guard' in step || 'prefix' in step;
    const below = isWrite
      ? tree.filesBelow(path, tree.revision).sort(([a], [b]) => comparePaths(a, b))
      : [];
    const isClear = below.every(([, file]) => isDue(file, tree.expiryTime));
    const obstacles = isWrite
      ? [...ancestorPaths(path), ...(isClear ? below.map(([at]) => at) : [])]
      : [];
    expireFiles(tree, [path, ...obstacles], wallSeconds);
  }
}
