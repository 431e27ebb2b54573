import type { X509Certificate } from 'node:crypto';
import { AsnConvert } from '@peculiar/asn1-schema';
import { Certificate, CertificateList, type Name } from '@peculiar/asn1-x509';

/** The size of the input already bounds the work. */
const options = { berOptions: { maxNodes: Number.MAX_SAFE_INTEGER } };

const normaliseSerial = (hex: string): string => hex.toLowerCase().replace(/^0+/, '');

/** Ignores the order and encoding of the attributes, which some tools change when they sign a list. */
const normaliseName = (name: Name): string =>
  Array.from(name, (group) => Array.from(group, ({ type, value }) => `${type}=${value.toString()}`))
    .flat()
    .sort()
    .join()
    .toLowerCase();

/**
 * Parses a DER revocation list, and returns a function that tells whether it revokes a certificate.
 * As in etcd, the list's signature and dates are not checked. OpenSSL would reject every client once
 * the list is overdue, and all clients of a CA that has no list.
 *
 * @throws Error if the list is malformed.
 */
export function parseRevocationList(der: Uint8Array): (certificate: X509Certificate) => boolean {
  const { tbsCertList } = AsnConvert.parse(der, CertificateList, options);
  const issuer = normaliseName(tbsCertList.issuer);
  const serials = new Set<string>();
  for (const { userCertificate } of tbsCertList.revokedCertificates ?? [])
    serials.add(normaliseSerial(Buffer.from(userCertificate).toString('hex')));
  return ({ raw, serialNumber }) =>
    serials.has(normaliseSerial(serialNumber)) &&
    normaliseName(AsnConvert.parse(raw, Certificate, options).tbsCertificate.issuer) === issuer;
}
