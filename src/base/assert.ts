/**
 * Signals a bug. Unless a request boundary contains it (see `InternalErrors`), the process prints
 * the message and exits.
 */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Throws unless `condition` holds. Assertions stay enabled in production. `message` states what must
 * be true.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Returns `value`, asserting that it is neither `null` nor `undefined`. */
export function must<T>(value: T | null | undefined, message: string): T {
  if (value === null || value === undefined) throw new AssertionError(message);
  return value;
}

/** Marks the default branch of an exhaustive `switch`, so that a missing case fails to compile. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
