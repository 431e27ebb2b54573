import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { errorMessage } from '../../base/index.ts';
import { cannotUse, type ReadFiles, type TextFile } from './files.ts';

/** PEM strings that have been validated individually and against each other. */
export type Material = {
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
export type Demands = {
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
export function checkMaterial(texts: ReadFiles, demands: Demands, nowMs: number): Material {
  const { ca, cert, key } = texts;
  const authorities = ca === null ? [] : certificatesIn(ca);
  const alone = cert === null ? key : key === null ? cert : null;
  if (alone !== null) {
    throw cannotUse(alone.path, 'a certificate and its key must be given together');
  }
  if (cert === null || key === null) {
    return { ca: ca?.text ?? null, cert: null, key: null, leaf: null, endsAtMs: null };
  }
  const chain = certificatesIn(cert);
  const leaf = chain[0];
  if (leaf === undefined) throw cannotUse(cert.path, 'it contains no certificate');
  if (!leaf.checkPrivateKey(privateKeyIn(key))) {
    const why = `it is not the key of the certificate in "${cert.path}"; use a matching certificate and key`;
    throw cannotUse(key.path, why);
  }
  const ends = chain.map((each) => Date.parse(each.validTo));
  const endsAtMs = Math.min(...ends);
  if (endsAtMs <= nowMs) {
    const at = new Date(endsAtMs).toISOString();
    throw cannotUse(cert.path, `a certificate in it expired at ${at}; replace it`);
  }
  if (Date.parse(leaf.validFrom) > nowMs) {
    const from = new Date(leaf.validFrom).toISOString();
    throw cannotUse(
      cert.path,
      `its certificate is not valid before ${from}; check this machine's clock`,
    );
  }
  if (demands.address !== null) checkName(cert, leaf, demands.address);
  if (demands.mutual && ca !== null) checkMutual(cert, chain, ca, authorities);
  try {
    createSecureContext({ cert: cert.text, key: key.text, ...(ca !== null && { ca: ca.text }) });
  } catch (error) {
    throw cannotUse(cert.path, `OpenSSL reports: ${errorMessage(error)}`, error);
  }
  return { ca: ca?.text ?? null, cert: cert.text, key: key.text, leaf, endsAtMs };
}

const begin = '-----BEGIN CERTIFICATE-----';
const pattern = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

function certificatesIn({ path, text }: TextFile): X509Certificate[] {
  const begun = text.split(begin).length - 1;
  const blocks = text.match(pattern) ?? [];
  if (begun === 0) {
    throw cannotUse(path, `expected a PEM file containing "${begin}"`);
  }
  if (blocks.length < begun) throw cannotUse(path, 'a certificate in it is truncated');
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      throw cannotUse(path, `certificate ${i + 1} in it cannot be read`, error);
    }
  });
}

function privateKeyIn({ path, text }: TextFile): KeyObject {
  if (!text.includes('PRIVATE KEY-----')) {
    throw cannotUse(path, 'expected a PEM file containing "-----BEGIN PRIVATE KEY-----"');
  }
  if (text.includes('ENCRYPTED')) {
    throw cannotUse(
      path,
      'its key has a passphrase, which is not supported; use an unencrypted key',
    );
  }
  try {
    return createPrivateKey(text);
  } catch (error) {
    throw cannotUse(path, 'its key cannot be read: it is truncated or invalid', error);
  }
}

/** Returns the host of host:port, without IPv6 brackets. */
export const hostOf = (address: string): string =>
  address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');

/**
 * Returns true if `leaf` is valid for the host of `address`. As is current practice, only subject
 * alternative names count.
 */
export function isFor(leaf: X509Certificate, address: string): boolean {
  const host = hostOf(address);
  if (isIP(host) !== 0) return leaf.checkIP(host) !== undefined;
  return leaf.checkHost(host, { subject: 'never' }) !== undefined;
}

/** Returns a certificate's alternative names for use in messages. */
export const namesOf = (leaf: X509Certificate): string => leaf.subjectAltName ?? 'no name at all';

/**
 * Returns true if `leaf` allows the given extended key usage. A certificate without the extension
 * allows all.
 */
export const isGoodFor = (leaf: X509Certificate, wanted: string): boolean =>
  (leaf.keyUsage as readonly string[] | undefined)?.includes(wanted) ?? true;

function checkName({ path }: TextFile, leaf: X509Certificate, address: string): void {
  if (isFor(leaf, address)) return;
  const host = hostOf(address);
  const kind = isIP(host) === 0 ? `DNS:${host}` : `IP:${host}`;
  const why = `its certificate is for ${namesOf(leaf)}, but this node's address is "${address}"`;
  throw cannotUse(path, `${why}: it needs the alternative name ${kind}`);
}

function checkMutual(
  cert: TextFile,
  chain: readonly X509Certificate[],
  ca: TextFile,
  authorities: readonly X509Certificate[],
): void {
  const [leaf] = chain;
  if (leaf === undefined) return;
  for (const [name, wanted] of Object.entries(usage)) {
    if (isGoodFor(leaf, wanted)) continue;
    const why = `its certificate does not allow ${name} authentication, and a node acts as both server and client`;
    throw cannotUse(cert.path, `${why}: it needs extendedKeyUsage=serverAuth,clientAuth`);
  }
  if (isSigned(leaf, chain, authorities)) return;
  const why = `no CA in "${ca.path}" has signed its certificate (issuer ${oneLine(leaf.issuer)})`;
  throw cannotUse(
    cert.path,
    `${why}: add the issuing CA to that file, along with the CAs of the other nodes`,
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
