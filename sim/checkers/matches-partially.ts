import { sameBytes } from '../../src/base/index.ts';

/**
 * Returns true if every defined property of `partial` has the same value in `other`, which may have
 * more properties.
 */
export function matchesPartially(partial: unknown, other: unknown): boolean {
  if (partial === other || partial === undefined) return true;
  if (
    typeof partial !== 'object' ||
    typeof other !== 'object' ||
    partial === null ||
    other === null
  ) {
    return false;
  }
  if (partial instanceof Uint8Array)
    return other instanceof Uint8Array && sameBytes(partial, other);
  if (Array.isArray(partial))
    return Array.isArray(other) && findFirstDifference(partial, other) === -1;
  return Object.entries(partial).every(([key, value]) =>
    matchesPartially(value, Reflect.get(other, key)),
  );
}

/** Returns the first index at which two lists differ, or -1 if they match. */
export function findFirstDifference(some: readonly unknown[], others: readonly unknown[]): number {
  const at = some.findIndex(
    (partial, i) => i >= others.length || !matchesPartially(partial, others[i]),
  );
  return at === -1 && some.length < others.length ? some.length : at;
}
