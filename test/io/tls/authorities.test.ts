// @slow
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { expect, test } from 'vitest';
import { pemFile } from '../../support/certificates.ts';

test('trusts NODE_EXTRA_CA_CERTS as well as the public CAs if no CA is given', () => {
  const script = `
    const { publicAuthorities } = await import('./src/io/tls/options.ts');
    process.stdout.write(publicAuthorities().join('\\n'));`;
  const trusted = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    env: { ...process.env, NODE_EXTRA_CA_CERTS: pemFile('ca') },
    encoding: 'latin1',
  });
  expect(trusted).toContain(readFileSync(pemFile('ca'), 'latin1').trim());
  expect(trusted).toContain(rootCertificates[0]);
});
