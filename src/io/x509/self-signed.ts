import {
  type CertifiedKey,
  createAltNames,
  createCertificate,
  type Validity,
} from './certificate.ts';

/** Returns a new key, and a certificate for these names and IP addresses. */
export const createSelfSigned = (hosts: readonly string[], validity: Validity): CertifiedKey =>
  createCertificate({
    commonName: 'doozer self-signed',
    validity,
    extensions: [createAltNames(hosts)],
  });
