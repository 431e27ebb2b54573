// Runs before each test file.
import fc from 'fast-check';
import { expect } from 'vitest';

// Property tests use a fixed seed. `RANDOM_SEED=2 npm test` runs different cases.
fc.configureGlobal({ seed: Number(process.env['RANDOM_SEED'] ?? 1) });

/** `toEqual` takes a second to compare a megabyte. It still decides all other cases. */
const hasSameBytes = (a: unknown, b: unknown) =>
  (a instanceof Uint8Array &&
    b instanceof Uint8Array &&
    a.constructor === b.constructor &&
    Buffer.compare(a, b) === 0) ||
  undefined;

// Test files share their worker, and testers cannot be removed.
const isRegistered = Symbol.for('doozer.hasSameBytes');
if (!Object.hasOwn(globalThis, isRegistered)) expect.addEqualityTesters([hasSameBytes]);
Object.defineProperty(globalThis, isRegistered, { value: true });
