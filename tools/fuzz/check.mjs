import { inspect, isDeepStrictEqual } from 'node:util';

/** A parser's result violates a round trip or differs from a reference model. */
export class Mismatch extends Error {
  name = 'Mismatch';
}

export function ensure(condition, claim) {
  if (!condition) throw new Mismatch(claim);
}

const brief = (value) =>
  inspect(value, { depth: 5, maxArrayLength: 12, maxStringLength: 200, breakLength: Infinity });

export function ensureEqual(actual, expected, claim) {
  if (isDeepStrictEqual(actual, expected)) return;
  throw new Mismatch(`${claim}\n  actual:   ${brief(actual)}\n  expected: ${brief(expected)}`);
}

/** Returns the result of `parse`, or null if it fails with a documented error, given by code or name. */
export function unlessRejected(errors, parse) {
  const handle = (error) => {
    if (errors.includes(error?.code ?? error?.name)) return null;
    throw error;
  };
  try {
    const result = parse();
    return result instanceof Promise ? result.catch(handle) : result;
  } catch (error) {
    return handle(error);
  }
}
