import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { errorMessage } from '../../base/index.ts';
import { type TextFile, type TlsFileContents, tlsFileError } from './files.ts';

/** PEM strings that have been validated individually and against each other. */
export type TlsMaterial = {
  readonly ca: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  /** The certificate to present, or `null` if there is none. */
  readonly leaf: X509Certificate | null;
  /**
   * The earliest expiry in the presented chain, in Unix milliseconds, or `null` without a
   * certificate.
   */
  readonly endsAtMs: number | null;
};

/** Requirements that a certificate must meet in addition to being valid. */
export type CertificateRequirements = {
  /** The host:port that the certificate must match, or `null` to skip the check. */
  readonly address: string | null;
  /**
   * If true, the certificate is also used as a client certificate and must be signed by the given
   * CA.
   */
  readonly mutual: boolean;
};

/** Object identifiers for the extended key usage extension. */
export const usage = {
  server: '1.3.6.1.5.5.7.3.1',
  client: '1.3.6.1.5.5.7.3.2',
} as const;

const chainLengthMax = 8;

/**
 * Validates the contents of the TLS files. Each error names the file, the problem and the remedy.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export function checkMaterial(
  texts: TlsFileContents,
  requirements: CertificateRequirements,
  nowMs: number,
): TlsMaterial {
  const { ca, cert, key } = texts;
  const authorities = ca === null ? [] : parseCertificates(ca);
  const unpaired = cert === null ? key : key === null ? cert : null;
  if (unpaired !== null) {
    throw tlsFileError(unpaired.path, 'a certificate and its key must be given together');
  }
  if (cert === null || key === null) {
    return { ca: ca?.text ?? null, cert: null, key: null, leaf: null, endsAtMs: null };
  }
  const chain = parseCertificates(cert);
  const leaf = chain[0];
  if (leaf === undefined) throw tlsFileError(cert.path, 'it contains no certificate');
  if (!leaf.checkPrivateKey(parsePrivateKey(key))) {
    const reason = `it is not the key of the certificate in "${cert.path}"; use a matching certificate and key`;
    throw tlsFileError(key.path, reason);
  }
  const ends = chain.map((each) => Date.parse(each.validTo));
  const endsAtMs = Math.min(...ends);
  if (endsAtMs <= nowMs) {
    const at = new Date(endsAtMs).toISOString();
    throw tlsFileError(cert.path, `a certificate in it expired at ${at}; replace it`);
  }
  if (Date.parse(leaf.validFrom) > nowMs) {
    const from = new Date(leaf.validFrom).toISOString();
    throw tlsFileError(
      cert.path,
      `its certificate is not valid before ${from}; check this machine's clock`,
    );
  }
  if (requirements.address !== null) checkName(cert, leaf, requirements.address);
  if (requirements.mutual && ca !== null) checkMutual(cert, chain, ca, authorities);
  try {
    createSecureContext({ cert: cert.text, key: key.text, ...(ca !== null && { ca: ca.text }) });
  } catch (error) {
    throw tlsFileError(cert.path, `OpenSSL reports: ${errorMessage(error)}`, error);
  }
  return { ca: ca?.text ?? null, cert: cert.text, key: key.text, leaf, endsAtMs };
}

const begin = '-----BEGIN CERTIFICATE-----';
const pattern = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

function parseCertificates({ path, text }: TextFile): X509Certificate[] {
  const beginCount = text.split(begin).length - 1;
  const blocks = text.match(pattern) ?? [];
  if (beginCount === 0) {
    throw tlsFileError(path, `expected a PEM file containing "${begin}"`);
  }
  if (blocks.length < beginCount) throw tlsFileError(path, 'a certificate in it is truncated');
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      throw tlsFileError(path, `certificate ${i + 1} in it cannot be read`, error);
    }
  });
}

function parsePrivateKey({ path, text }: TextFile): KeyObject {
  if (!text.includes('PRIVATE KEY-----')) {
    throw tlsFileError(path, 'expected a PEM file containing "-----BEGIN PRIVATE KEY-----"');
  }
  if (text.includes('ENCRYPTED')) {
    throw tlsFileError(
      path,
      'its key has a passphrase, which is not supported; use an unencrypted key',
    );
  }
  try {
    return createPrivateKey(text);
  } catch (error) {
    throw tlsFileError(path, 'its key cannot be read: it is truncated or invalid', error);
  }
}

/** Returns the host of host:port, without IPv6 brackets. */
export const hostOf = (address: string): string =>
  address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');

/**
 * Returns true if `leaf` is valid for the host of `address`. As is current practice, only subject
 * alternative names count.
 */
export function matchesAddress(leaf: X509Certificate, address: string): boolean {
  const host = hostOf(address);
  if (isIP(host) !== 0) return leaf.checkIP(host) !== undefined;
  return leaf.checkHost(host, { subject: 'never' }) !== undefined;
}

/** Returns a certificate's alternative names for use in messages. */
export const formatAltNames = (leaf: X509Certificate): string =>
  leaf.subjectAltName ?? 'no name at all';

/**
 * Returns true if `leaf` allows the given extended key usage. A certificate without the extension
 * allows all.
 */
export const allowsUsage = (leaf: X509Certificate, usageOid: string): boolean =>
  (leaf.keyUsage as readonly string[] | undefined)?.includes(usageOid) ?? true;

function checkName({ path }: TextFile, leaf: X509Certificate, address: string): void {
  if (matchesAddress(leaf, address)) return;
  const host = hostOf(address);
  const kind = isIP(host) === 0 ? `DNS:${host}` : `IP:${host}`;
  const reason = `its certificate is for ${formatAltNames(leaf)}, but this node's address is "${address}"`;
  throw tlsFileError(path, `${reason}: it needs the alternative name ${kind}`);
}

function checkMutual(
  cert: TextFile,
  chain: readonly X509Certificate[],
  ca: TextFile,
  authorities: readonly X509Certificate[],
): void {
  const [leaf] = chain;
  if (leaf === undefined) return;
  for (const [name, usageOid] of Object.entries(usage)) {
    if (allowsUsage(leaf, usageOid)) continue;
    const reason = `its certificate does not allow ${name} authentication, and a node acts as both server and client`;
    throw tlsFileError(cert.path, `${reason}: it needs extendedKeyUsage=serverAuth,clientAuth`);
  }
  if (isSigned(leaf, chain, authorities)) return;
  const explanation = `no CA in "${ca.path}" has signed its certificate (issuer ${oneLine(leaf.issuer)})`;
  throw tlsFileError(
    cert.path,
    `${explanation}: add the issuing CA to that file, along with the CAs of the other nodes`,
  );
}

function isSigned(
  leaf: X509Certificate,
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  let current = leaf;
  for (let i = 0; i < chainLengthMax; i++) {
    const { fingerprint256 } = current;
    if (authorities.some((each) => each.fingerprint256 === fingerprint256)) return true;
    if (authorities.some((each) => hasSigned(each, current))) return true;
    const next = chain.find((each) => each !== current && hasSigned(each, current));
    if (next === undefined) return false;
    current = next;
  }
  return false;
}

const hasSigned = (signer: X509Certificate, signed: X509Certificate): boolean =>
  signed.checkIssued(signer) && signed.verify(signer.publicKey);

const oneLine = (name: string): string => name.replaceAll('\n', ', ');
