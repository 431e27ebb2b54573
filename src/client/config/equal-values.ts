import { limits } from '../../base/index.ts';
import { isCollection, isDate } from '../../core/documents/index.ts';

/** Returns the contents of the built-in types that schemas produce, and `null` for any other value. */
function listContents(value: unknown): unknown[] | null {
  // The order of keys counts, because a program may use the first entry that matches.
  if (isCollection(value)) return Object.entries(value).flat();
  if (value instanceof Map) return [...value].flat();
  if (value instanceof Set || value instanceof Uint8Array) return [...value];
  if (isDate(value)) return [value.getTime()];
  return value instanceof RegExp || value instanceof URL ? [String(value)] : null;
}

/** Returns true if two results of a schema are known to be equal. Instances of other classes may hide their state. */
export function areEqualValues(a: unknown, b: unknown, depth = 0): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  // The limit also ends a cycle.
  if (depth > limits.documentDepthMax || Object.getPrototypeOf(a) !== Object.getPrototypeOf(b))
    return false;
  const [own, others] = [listContents(a), listContents(b)];
  return (
    own !== null &&
    own.length === others?.length &&
    own.every((item, i) => areEqualValues(item, others[i], depth + 1))
  );
}
