import { dirname } from 'node:path';
import { limits } from '../../base/index.ts';
import { createDirectories, replaceFileSync } from '../../io/directories/index.ts';
import { formatHostPort } from '../../io/system/index.ts';
import { explainUnusableCertificate } from '../../io/tls/index.ts';

const dayMs = 86_400_000;

/**
 * Writes a self-signed certificate and its key, unless the files contain a pair that is valid for all
 * `hosts` and not about to raise the expiry alarm. The same check repairs an interrupted write.
 */
export async function ensureSelfSigned(
  files: { readonly certFile: string; readonly keyFile: string },
  hosts: readonly string[],
  years: number,
  nowMs = Date.now(),
): Promise<void> {
  const soonMs = nowMs + 2 * limits.tlsExpiryDays * dayMs;
  const isUsable = (host: string): boolean =>
    explainUnusableCertificate(files, formatHostPort(host, 0), soonMs) === null;
  if (hosts.every(isUsable)) return;
  const { createSelfSigned } = await import('../../io/x509/index.ts');
  // X.509 has no fractions of a second, and other machines' clocks may be behind.
  const todayMs = nowMs - (nowMs % dayMs);
  const { cert, key } = createSelfSigned([...new Set(hosts)], {
    notBefore: new Date(todayMs - dayMs),
    notAfter: new Date(todayMs + years * 365 * dayMs),
  });
  createDirectories(dirname(files.certFile), 0o700);
  replaceFileSync(files.keyFile, key, { suffix: '.part' });
  replaceFileSync(files.certFile, cert, { suffix: '.part', mode: 0o644 });
}
