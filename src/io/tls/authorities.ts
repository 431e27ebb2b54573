import { readFileSync } from 'node:fs';
import * as tls from 'node:tls';

/** Available since Node 22.15. */
const { getCACertificates } = tls as { getCACertificates?: () => string[] };

let kept: readonly string[] | undefined;

/**
 * Returns the CAs that Node trusts by default, including NODE_EXTRA_CA_CERTS. They are read once,
 * as Node does.
 */
export function publicAuthorities(): readonly string[] {
  kept ??= getCACertificates?.() ?? [...tls.rootCertificates, extra()];
  return kept;
}

/** An unreadable file is ignored, because Node has already warned about it. */
function extra(): string {
  try {
    return readFileSync(process.env['NODE_EXTRA_CA_CERTS'] ?? '', 'latin1');
  } catch {
    return '';
  }
}
