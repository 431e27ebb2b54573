// Runs before each test file.
import { enableCompileCache, flushCompileCache } from 'node:module';
import * as fc from 'fast-check';
import { afterAll, expect } from 'vitest';
import { compileCache } from '../../tools/lib/files.mjs';

enableCompileCache(compileCache);
// vitest kills its workers, so they cannot write the cache at their exit.
afterAll(() => flushCompileCache());

// No test, and no program that inherits its environment, may use real credentials, a real proxy or a
// real instance metadata service.
for (const name of Object.keys(process.env))
  if (/^(?:AWS_|(?:HTTPS?|NO)_PROXY$)/i.test(name)) delete process.env[name];
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
// A profile's `credential_source` ignores the variable above.
process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] = 'http://127.0.0.1:1';
process.env['AWS_CONFIG_FILE'] = '/nonexistent';
process.env['AWS_SHARED_CREDENTIALS_FILE'] = '/nonexistent';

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
