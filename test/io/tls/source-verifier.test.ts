import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { SourceVerifier } from '../../../src/io/tls/source-verifier.ts';
import { pemFile } from '../../support/certificates.ts';

const read = (name: string) => new X509Certificate(readFileSync(pemFile(name)));
const ip = '192.0.2.1';

test.each([
  ['elsewhere', {}, true],
  ['exact', { 'www.shop.example': [ip] }, true],
  ['exact', {}, false],
  ['wildcard', { [ip]: ['a.shop.example'], 'a.shop.example': [ip] }, true],
  ['wildcard', { [ip]: ['a.shop.example'], 'a.shop.example': ['192.0.2.2'] }, false],
  ['wildcard', { [ip]: ['a.example'], 'a.example': [ip] }, false],
])(
  'checks the certificate %s against its source with the records %j',
  async (name, records, isValid) => {
    const resolve = async (host) => records[host] ?? Promise.reject(new Error('ENOTFOUND'));
    expect(await new SourceVerifier({ resolve, now: () => 0 }).isValidFor(read(name), ip)).toBe(
      isValid,
    );
  },
);

test('a slow lookup starts no others, and its result serves the next attempt', async () => {
  let nowMs = 0;
  let finish = null;
  const resolve = vi.fn(
    () =>
      new Promise<string[]>((done) => {
        finish = done;
      }),
  );
  const verifier = new SourceVerifier({ resolve, now: () => nowMs });
  const checks = ['exact', 'exact', 'wildcard'].map((name) => verifier.isValidFor(read(name), ip));
  nowMs = 10_000;
  finish([ip]);
  expect(await Promise.all(checks)).toEqual([false, false, false]);
  expect(await verifier.isValidFor(read('exact'), ip)).toBe(true);
  expect(resolve).toHaveBeenCalledTimes(1);
});
