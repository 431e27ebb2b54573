// Parses the cluster's own certificate authority. The text contains a key, so no reason quotes it.
import { createPrivateKey, type KeyObject, sign, verify, X509Certificate } from 'node:crypto';
import { limits } from '../../base/index.ts';
import { getExpiryMs } from './chain.ts';

export type Authority = {
  /** The certificate of `key`. */
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
  /** All certificates of the text. */
  readonly trusted: readonly X509Certificate[];
};

export type ParsedAuthority =
  | { readonly kind: 'authority'; readonly authority: Authority }
  | { readonly kind: 'invalid'; readonly reason: string };

const invalid = (reason: string): ParsedAuthority => ({ kind: 'invalid', reason });

const copyAgain = 'copy it again from the original';

/** The first key signs, and all certificates are trusted. */
export function parseAuthority(text: string, nowMs: number): ParsedAuthority {
  const blocks = splitBlocks(text);
  if (blocks.length === 0)
    return invalid('it is not PEM text; expected the contents of a certificate and of its key');
  const certificateBlocks = blocks.filter(({ label }) => label === 'CERTIFICATE');
  const keyBlock = blocks.find(({ label }) => label.endsWith('PRIVATE KEY'));
  if (certificateBlocks.length === 0)
    return invalid("it contains no certificate; add the authority's certificate");
  if (certificateBlocks.length > limits.tlsAuthorityCertificatesMax)
    return invalid(
      `it contains ${certificateBlocks.length} certificates, but the maximum is ${limits.tlsAuthorityCertificatesMax}`,
    );
  const certificates: X509Certificate[] = [];
  for (const { pem } of certificateBlocks) {
    const certificate = orNull(() => new X509Certificate(pem));
    if (certificate === null || orNull(() => certificate.publicKey) === null)
      return invalid(
        `its certificate ${certificates.length + 1} is truncated or damaged; ${copyAgain}`,
      );
    certificates.push(certificate);
  }
  if (keyBlock === undefined)
    return invalid("it contains no private key; add the authority's key after its certificate");
  if (keyBlock.pem.includes('ENCRYPTED'))
    return invalid('its key has a passphrase, which is not supported; use an unencrypted key');
  const key = orNull(() => createPrivateKey(keyBlock.pem));
  if (key === null) return invalid(`its key is truncated or damaged; ${copyAgain}`);
  const [certificate] = certificates
    .filter((each) => each.checkPrivateKey(key))
    .sort((a, b) => getExpiryMs(b) - getExpiryMs(a));
  if (certificate === undefined)
    return invalid('its key belongs to none of its certificates; use a matching pair');
  const reason = explainUnusable(certificate, key, nowMs);
  if (reason !== null) return invalid(reason);
  return { kind: 'authority', authority: { certificate, key, trusted: certificates } };
}

function explainUnusable(
  certificate: X509Certificate,
  key: KeyObject,
  nowMs: number,
): string | null {
  const { asymmetricKeyType: type } = key;
  if (type !== 'ec' && type !== 'rsa') return `its key has the type ${type}; use ECDSA or RSA`;
  // A key contains its public half, so it still matches the certificate if only the other is damaged.
  const probe = Buffer.from('probe');
  if (!orNull(() => verify('sha256', probe, certificate.publicKey, sign('sha256', probe, key))))
    return `its key is damaged; ${copyAgain}`;
  if (!certificate.ca)
    return "the certificate of its key is not a CA's, so it cannot sign others; use the CA's certificate and key";
  const [startMs, endMs] = [Date.parse(certificate.validFrom), getExpiryMs(certificate)];
  if (Number.isNaN(startMs + endMs) || isBadlySelfSigned(certificate))
    return `the certificate of its key is damaged; ${copyAgain}`;
  if (endMs <= nowMs)
    return `its certificate expired at ${new Date(endMs).toISOString()}; check this machine's clock, or replace the authority`;
  if (startMs > nowMs)
    return `its certificate is not valid before ${new Date(startMs).toISOString()}; check this machine's clock`;
  return null;
}

const isBadlySelfSigned = (certificate: X509Certificate): boolean =>
  certificate.checkIssued(certificate) && !certificate.verify(certificate.publicKey);

/**
 * Returns each block as regular PEM. Editors, YAML and variables indent lines, join them, or replace
 * line breaks with `\n`.
 */
function splitBlocks(text: string): { readonly label: string; readonly pem: string }[] {
  return text
    .replaceAll(/\\[nr]/g, ' ')
    .replaceAll(/\s+/g, ' ')
    .split('-----BEGIN ')
    .slice(1)
    .map((block) => {
      const [label = '', body = ''] = block.split('-----', 2);
      const lines = body.replaceAll(' ', '').replaceAll(/.{1,64}/g, '$&\n');
      return { label, pem: `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n` };
    });
}

function orNull<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch {
    return null;
  }
}
