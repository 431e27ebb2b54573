import { sameBytes } from '../../base/index.ts';

/**
 * Returns true if every defined property of `partial` has the same value in `other`, which may have
 * more properties.
 */
export function agrees(one: unknown, other: unknown): boolean {
  if (one === other || one === undefined) return true;
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) {
    return false;
  }
  if (one instanceof Uint8Array) return other instanceof Uint8Array && sameBytes(one, other);
  if (Array.isArray(one)) return Array.isArray(other) && differAt(one, other) === -1;
  return Object.entries(one).every(([key, value]) => agrees(value, Reflect.get(other, key)));
}

/** Returns the first index at which two lists differ, or -1 if they match. */
export function differAt(some: readonly unknown[], others: readonly unknown[]): number {
  const at = some.findIndex((one, i) => i >= others.length || !agrees(one, others[i]));
  return at === -1 && some.length < others.length ? some.length : at;
}
