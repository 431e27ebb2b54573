import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { ClusterError, errorMessage } from '../../base/index.ts';
import type { TlsFiles } from '../interfaces/index.ts';
import { findTrustPath, formatTrustAnchors, getExpiryMs, withoutRenewed } from './chain.ts';
import { readTlsFiles, type TextFile, type TlsFileContents, tlsFileError } from './files.ts';

/** PEM strings that have been validated individually and against each other. */
export type TlsMaterial = {
  readonly ca: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  /** The certificate to present, or `null` if there is none. */
  readonly leaf: X509Certificate | null;
  /**
   * The first certificate to expire among those that `leaf` depends on, including its CAs, or
   * `null` without a certificate.
   */
  readonly expiry: CertificateExpiry | null;
  /** The first to expire of the other CAs in the certificate file, which a client may or may not need. */
  readonly optionalExpiry: CertificateExpiry | null;
  /** The first to expire of all CAs, which may have signed the certificates of clients. */
  readonly earliestCaExpiry: CertificateExpiry | null;
};

export type CertificateExpiry = {
  /** In Unix milliseconds. */
  readonly atMs: number;
  readonly path: string;
  /** The subject of a CA certificate, or `null` for the leaf. */
  readonly caSubject: string | null;
  /** True for the authority from which the node issues its own certificate. */
  readonly isOwnAuthority?: boolean;
};

/** Requirements that a certificate must meet in addition to being valid. */
export type CertificateRequirements = {
  /** The host:port that the certificate must match, or `null` to skip the check. */
  readonly address: string | null;
  /**
   * If true, the certificate is also used as a client certificate and must be signed by the given
   * CA.
   */
  readonly isMutualTls: boolean;
  /** Set if the node has another certificate for the other side of a connection. */
  readonly onlyUsage?: 'server' | 'client';
  /** Returns the CAs that peers without a CA file trust, besides those in the certificate file. */
  readonly getDefaultAuthorities?: () => readonly string[];
  /** If true, no connection depends on the certificate, so the caller only warns of its expiry. */
  readonly mayBeExpired?: boolean;
  /** If true, the node has issued the certificate, which thus lacks only the names that its CA forbids. */
  readonly isIssued?: boolean;
};

/** Object identifiers for the extended key usage extension. */
export const extendedKeyUsageIds = {
  server: '1.3.6.1.5.5.7.3.1',
  client: '1.3.6.1.5.5.7.3.2',
} as const;

/**
 * Validates the contents of the TLS files. Each error names the file, the problem and the remedy.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export function validateTlsMaterial(
  texts: TlsFileContents,
  requirements: CertificateRequirements,
  nowMs: number,
): TlsMaterial {
  const { ca, cert, key } = texts;
  const authorities = ca === null ? [] : parseCertificates(ca);
  const anchors = ca === null ? null : formatTrustAnchors(authorities) + ca.text;
  const authorityExpiries = ca === null ? [] : listExpiries(ca, withoutRenewed(authorities));
  const earliestCaExpiry = findEarliest(authorityExpiries);
  if (!requirements.mayBeExpired && authorityExpiries.every(({ atMs }) => atMs <= nowMs))
    rejectIfExpired(earliestCaExpiry, nowMs);
  const unpaired = cert === null ? key : key === null ? cert : null;
  if (unpaired !== null) {
    throw tlsFileError(unpaired.path, 'a certificate and its key must be given together');
  }
  if (cert === null || key === null) {
    return {
      ca: anchors,
      cert: null,
      key: null,
      leaf: null,
      expiry: null,
      optionalExpiry: null,
      earliestCaExpiry,
    };
  }
  const chain = parseCertificates(cert);
  const leaf = chain[0];
  if (leaf === undefined) throw tlsFileError(cert.path, 'it contains no certificate');
  if (!leaf.checkPrivateKey(parsePrivateKey(key))) {
    const reason = `it is not the key of the certificate in "${cert.path}"; use a matching certificate and key`;
    throw tlsFileError(key.path, reason);
  }
  const known = ca === null ? listImplicitAuthorities(chain, requirements) : authorities;
  const trustPath = findTrustPath(leaf, chain, known);
  // Without a path, only the other side knows which of the CAs after the leaf it needs.
  const isOnPath = (each: X509Certificate): boolean => trustPath?.includes(each) === true;
  const issuers = chain.slice(1);
  const expiry = findEarliest([
    { atMs: getExpiryMs(leaf), path: cert.path, caSubject: null },
    ...listExpiries(cert, issuers.filter(isOnPath)),
    // A client's CA file verifies the nodes, and the nodes may have renewed the CA of its own certificate.
    ...(ca !== null && requirements.isMutualTls
      ? listExpiries(ca, authorities.filter(isOnPath))
      : []),
  ]);
  const optionalExpiry = findEarliest(
    listExpiries(
      cert,
      issuers.filter((each) => !isOnPath(each)),
    ),
  );
  if (!requirements.mayBeExpired) rejectIfExpired(expiry, nowMs);
  if (Date.parse(leaf.validFrom) > nowMs) {
    const from = new Date(leaf.validFrom).toISOString();
    throw tlsFileError(
      cert.path,
      `its certificate is not valid before ${from}; check this machine's clock`,
    );
  }
  checkName(cert, leaf, requirements);
  if (requirements.isMutualTls && ca !== null) {
    checkUsages(cert, leaf, requirements);
    if (trustPath === null) throw unknownIssuerError(cert, leaf, ca);
  }
  try {
    createSecureContext({ cert: cert.text, key: key.text, ...(ca !== null && { ca: ca.text }) });
  } catch (error) {
    throw tlsFileError(cert.path, `OpenSSL reports: ${errorMessage(error)}`, error);
  }
  return {
    ca: anchors,
    cert: cert.text,
    key: key.text,
    leaf,
    expiry,
    optionalExpiry,
    earliestCaExpiry,
  };
}

/** Returns the CAs that verify the chain if there is no CA file. A lone leaf needs no such search. */
function listImplicitAuthorities(
  chain: readonly X509Certificate[],
  { getDefaultAuthorities }: CertificateRequirements,
): X509Certificate[] {
  if (getDefaultAuthorities === undefined || chain.length === 1) return [];
  const blocks = getDefaultAuthorities().join('').match(certificatePattern) ?? [];
  const defaults = blocks.flatMap((block) => {
    try {
      return new X509Certificate(block);
    } catch {
      return [];
    }
  });
  return [...defaults, ...chain.filter((each) => each.checkIssued(each))];
}

/** Returns why a node at `address` could not use these files at the given time, or `null`. */
export function explainUnusableCertificate(
  files: TlsFiles,
  address: string,
  atMs: number,
): string | null {
  try {
    validateTlsMaterial(
      readTlsFiles(files),
      { address, isMutualTls: files.caFile !== undefined },
      atMs,
    );
    return null;
  } catch (error) {
    if (error instanceof ClusterError) return error.message;
    throw error;
  }
}

export const toCaExpiry = (path: string, authority: X509Certificate): CertificateExpiry => ({
  atMs: getExpiryMs(authority),
  path,
  caSubject: oneLine(authority.subject),
});

const listExpiries = (
  { path }: TextFile,
  authorities: readonly X509Certificate[],
): CertificateExpiry[] => authorities.map((each) => toCaExpiry(path, each));

export const findEarliest = (expiries: readonly CertificateExpiry[]): CertificateExpiry | null =>
  expiries.toSorted((a, b) => a.atMs - b.atMs)[0] ?? null;

function rejectIfExpired(expiry: CertificateExpiry | null, nowMs: number): void {
  if (expiry === null || expiry.atMs > nowMs) return;
  const { atMs, caSubject, path } = expiry;
  const which = caSubject === null ? 'a certificate' : `the CA certificate "${caSubject}"`;
  throw tlsFileError(path, `${which} in it expired at ${new Date(atMs).toISOString()}; replace it`);
}

const begin = '-----BEGIN CERTIFICATE-----';
export const certificatePattern = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export function parseCertificates({ path, text }: TextFile): X509Certificate[] {
  const beginCount = text.split(begin).length - 1;
  const blocks = text.match(certificatePattern) ?? [];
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
export const getBareHost = (address: string): string =>
  address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');

/**
 * Returns true if `leaf` is valid for the host of `address`. As is current practice, only subject
 * alternative names count.
 */
export const matchesAddress = (leaf: X509Certificate, address: string): boolean =>
  matchesHost(leaf, getBareHost(address));

export function matchesHost(leaf: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return leaf.checkIP(host) !== undefined;
  return (
    leaf.checkHost(host.replace(/\.$/, ''), { subject: 'never' }) !== undefined ||
    matchesShortWildcard(leaf.subjectAltName, host)
  );
}

/** Go accepts a wildcard with only one further label, such as `*.etcd`, but OpenSSL and Node do not. */
export function matchesShortWildcard(altNames: string | undefined, host: string): boolean {
  const [, domain] = /^[\w-]+\.([a-z][\w-]*)$/.exec(host.toLowerCase()) ?? [];
  return domain !== undefined && listDnsNames(altNames).includes(`*.${domain}`);
}

/** Node quotes and escapes a name that contains the separator. */
export const listDnsNames = (altNames = ''): string[] =>
  altNames.split(', ').flatMap((entry) => /^DNS:([^"]+)$/.exec(entry)?.[1]?.toLowerCase() ?? []);

/** Returns a certificate's alternative names for use in messages. */
export const formatAltNames = (leaf: X509Certificate): string =>
  leaf.subjectAltName ?? 'no name at all';

/**
 * Returns true if `leaf` allows the given extended key usage. A certificate without the extension
 * allows all.
 */
export const allowsUsage = (leaf: X509Certificate, usageOid: string): boolean =>
  (leaf.keyUsage as readonly string[] | undefined)?.includes(usageOid) ?? true;

function checkName(
  { path }: TextFile,
  leaf: X509Certificate,
  { address, isIssued }: CertificateRequirements,
): void {
  if (address === null || matchesAddress(leaf, address)) return;
  const host = getBareHost(address);
  if (isIssued) {
    const advice = 'advertise a name or IP address that they permit, or use another authority';
    throw tlsFileError(
      path,
      `its name constraints do not permit this node's address "${address}"; ${advice}`,
    );
  }
  const kind = isIP(host) === 0 ? `DNS:${host}` : `IP:${host}`;
  const reason = `its certificate is for ${formatAltNames(leaf)}, but this node's address is "${address}"`;
  throw tlsFileError(path, `${reason}: it needs the alternative name ${kind}`);
}

function checkUsages(
  cert: TextFile,
  leaf: X509Certificate,
  { onlyUsage }: CertificateRequirements,
): void {
  for (const [name, usageOid] of Object.entries(extendedKeyUsageIds)) {
    if (allowsUsage(leaf, usageOid) || name !== (onlyUsage ?? name)) continue;
    if (onlyUsage)
      throw tlsFileError(cert.path, `its certificate needs extendedKeyUsage=${name}Auth`);
    const reason = `its certificate does not allow ${name} authentication, and a node acts as both server and client`;
    throw tlsFileError(cert.path, `${reason}: it needs extendedKeyUsage=serverAuth,clientAuth`);
  }
}

function unknownIssuerError(cert: TextFile, leaf: X509Certificate, ca: TextFile): ClusterError {
  const explanation = `no CA in "${ca.path}" has signed its certificate (issuer ${oneLine(leaf.issuer)})`;
  return tlsFileError(
    cert.path,
    `${explanation}: add the issuing CA to that file, along with the CAs of the other nodes`,
  );
}

/** Node returns `undefined` for an empty name. */
const oneLine = (name = ''): string => name.replaceAll('\n', ', ');
