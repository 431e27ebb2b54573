import { type KeyObject, randomBytes, type X509Certificate } from 'node:crypto';
import { AsnConvert } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import {
  type CertifiedKey,
  createAltNames,
  createCertificate,
  createExtension,
  type Validity,
} from './certificate.ts';
import { selectPermittedHosts } from './name-constraints.ts';

const authorityYears = 10;
/** A fixed date, because the clock of the machine that creates an authority may be ahead. */
const authorityNotBefore = new Date('2000-01-01T00:00:00Z');
/** A common name has at most 64 characters. */
const nameLengthMax = 40;

/** Returns a new certificate authority for the cluster `name`. `cert + key` is a value for `tls-authority`. */
export function createAuthority(name: string, nowMs = Date.now()): CertifiedKey {
  const notAfter = new Date(nowMs);
  notAfter.setUTCFullYear(notAfter.getUTCFullYear() + authorityYears);
  const constraints = new x509.BasicConstraints({ cA: true, pathLenConstraint: 0 });
  const usage = new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign);
  return createCertificate({
    // The suffix distinguishes an authority from its replacement.
    commonName: `doozer ${name.slice(0, nameLengthMax)} ${randomBytes(4).toString('hex')}`,
    validity: { notBefore: authorityNotBefore, notAfter },
    extensions: [
      createExtension(x509.id_ce_basicConstraints, constraints, true),
      createExtension(x509.id_ce_keyUsage, usage, true),
    ],
  });
}

/** Returns a new key, and a certificate with which a node at `hosts` can both serve and dial. */
export function issueNodeCertificate(
  authority: {
    readonly certificate: X509Certificate;
    readonly key: KeyObject;
    readonly trusted?: readonly X509Certificate[];
  },
  hosts: readonly string[],
  validity: Validity,
): CertifiedKey {
  const { extensions, subject } = AsnConvert.parse(
    authority.certificate.raw,
    x509.Certificate,
  ).tbsCertificate;
  const keyId = extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier);
  const authorityKeyId =
    keyId &&
    new x509.AuthorityKeyIdentifier({
      keyIdentifier: AsnConvert.parse(keyId.extnValue, x509.KeyIdentifier),
    });
  // Clients reject the whole certificate if a CA above it does not permit one of its names.
  const names = listIssuers(authority.certificate, authority.trusted ?? []).reduce(
    (left, ca) => selectPermittedHosts(ca, left),
    hosts,
  );
  const usage = new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature);
  const purposes = new x509.ExtendedKeyUsage([x509.id_kp_serverAuth, x509.id_kp_clientAuth]);
  return createCertificate({
    commonName: 'doozer-node',
    validity,
    issuer: { name: subject, key: authority.key },
    extensions: [
      createExtension(x509.id_ce_basicConstraints, new x509.BasicConstraints(), true),
      createExtension(x509.id_ce_keyUsage, usage, true),
      createExtension(x509.id_ce_extKeyUsage, purposes),
      ...(names.length > 0 ? [createAltNames(names)] : []),
      ...(authorityKeyId
        ? [createExtension(x509.id_ce_authorityKeyIdentifier, authorityKeyId)]
        : []),
    ],
  });
}

/** Returns `ca` and those of `others` that are above it. */
function listIssuers(ca: X509Certificate, others: readonly X509Certificate[]): X509Certificate[] {
  const rest = others.filter((other) => other !== ca);
  const issuer = rest.find((other) => ca.checkIssued(other));
  return [ca, ...(issuer === undefined ? [] : listIssuers(issuer, rest))];
}
