import { readFileSync } from 'node:fs';
import * as tls from 'node:tls';

let cached: readonly string[] | undefined;

/**
 * Returns the CAs that Node trusts by default, including NODE_EXTRA_CA_CERTS. They are read once,
 * as Node does.
 */
export function publicAuthorities(): readonly string[] {
  // Available since Node 22.15.
  const { getCACertificates } = tls as { getCACertificates?: () => string[] };
  cached ??= getCACertificates?.() ?? [...tls.rootCertificates, readExtraAuthorities()];
  return cached;
}

/** An unreadable file is ignored, because Node has already warned about it. */
function readExtraAuthorities(): string {
  try {
    return readFileSync(process.env['NODE_EXTRA_CA_CERTS'] ?? '', 'latin1');
  } catch {
    return '';
  }
}
