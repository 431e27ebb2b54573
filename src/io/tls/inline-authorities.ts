// CA certificates that stand in place of a file name, as in `tlsca=der:CERT.CERT`. Each CERT is DER
// in base64url. A separate URI parameter would be ignored by libraries before 0.7.0, which would
// then trust the public CAs; they reject this form as a missing file.
import { X509Certificate } from 'node:crypto';
import { ClusterError } from '../../base/index.ts';
import { readTlsFiles, type TextFile } from './files.ts';
import { parseCertificates } from './material.ts';

const prefix = 'der:';

export function formatInlineAuthorities(certificates: readonly X509Certificate[]): string {
  const encoded = certificates.map(({ raw }) => raw.toString('base64url'));
  return prefix + [...new Set(encoded)].join('.');
}

/** Returns the certificates of a CA file or the inline form, without any keys. @throws ERR_BAD_ARGUMENT */
export function readAuthorityCertificates(caFile: string): X509Certificate[] {
  const file = readAuthorities(caFile);
  return file === null ? [] : parseCertificates(file);
}

/** Verifies the inline form. A file is not read, because it may appear later. @throws ERR_BAD_ARGUMENT */
export function checkInlineAuthorities(caFile: string): void {
  if (caFile.startsWith(prefix)) readAuthorities(caFile);
}

/** Returns the PEM text of a CA file or the inline form. @throws ERR_BAD_ARGUMENT */
export function readAuthorities(caFile: string | undefined): TextFile | null {
  if (caFile === undefined) return null;
  if (!caFile.startsWith(prefix)) return readTlsFiles({ caFile }).ca;
  const blocks = caFile.slice(prefix.length).split('.').map(decodeCertificate);
  // After a mistyped separator, the value contains the secret, so messages never quote it.
  return { path: `tlsca=${prefix}...`, text: blocks.join('') };
}

function decodeCertificate(text: string, index: number): string {
  try {
    const certificate = new X509Certificate(Buffer.from(text, 'base64url'));
    // Both decoders skip what they do not understand, and TLS does not check a root's own signature.
    const isIntact =
      certificate.raw.toString('base64url') === text.replace(/={1,2}$/, '') &&
      (!certificate.checkIssued(certificate) || certificate.verify(certificate.publicKey));
    if (isIntact) return certificate.toString();
  } catch {
    // Reported below.
  }
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot use the URI: certificate ${index + 1} after "tlsca=${prefix}" is truncated or damaged; copy the whole URI again, on one line and in single quotes`,
  );
}
