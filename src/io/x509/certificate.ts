import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';

/** A certificate and its private key, both as PEM. */
export type CertifiedKey = { readonly cert: string; readonly key: string };
export type Validity = { readonly notBefore: Date; readonly notAfter: Date };

type Template = {
  readonly commonName: string;
  readonly validity: Validity;
  readonly extensions: readonly x509.Extension[];
  /** Absent for a self-signed certificate. The key is ECDSA or RSA. */
  readonly issuer?: { readonly name: x509.Name; readonly key: KeyObject };
};

const ecdsaWithSha256 = { algorithm: '1.2.840.10045.4.3.2' };
const rsaWithSha256 = { algorithm: '1.2.840.113549.1.1.11', parameters: null };
const commonNameId = '2.5.4.3';

export const createExtension = (extnID: string, value: object, critical = false): x509.Extension =>
  new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });

/** The library misreads an address such as `::ffff:10.0.0.1`. */
const withoutDottedSuffix = (ip: string): string =>
  isIP(ip) === 6 ? new URL(`http://[${ip}]`).hostname.slice(1, -1) : ip;

export const createAltNames = (hosts: readonly string[]): x509.Extension =>
  createExtension(
    x509.id_ce_subjectAltName,
    new x509.SubjectAlternativeName(
      hosts.map(
        (host) =>
          new x509.GeneralName(
            isIP(host) ? { iPAddress: withoutDottedSuffix(host) } : { dNSName: host },
          ),
      ),
    ),
  );

/** Returns a new P-256 key and a certificate for it. */
export function createCertificate(template: Template): CertifiedKey {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const commonName = new x509.AttributeTypeAndValue({
    type: commonNameId,
    value: new x509.AttributeValue({ utf8String: template.commonName }),
  });
  const subject = new x509.Name([new x509.RelativeDistinguishedName([commonName])]);
  const { issuer = { name: subject, key: privateKey } } = template;
  const algorithm = new x509.AlgorithmIdentifier(
    issuer.key.asymmetricKeyType === 'rsa' ? rsaWithSha256 : ecdsaWithSha256,
  );
  const publicDer = publicKey.export({ type: 'spki', format: 'der' });
  const keyId = createHash('sha256').update(publicDer).digest().subarray(0, 20);
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // The first byte keeps the number positive and its encoding minimal.
    serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
    signature: algorithm,
    issuer: issuer.name,
    subject,
    validity: new x509.Validity({
      notBefore: toWholeSeconds(template.validity.notBefore),
      notAfter: toWholeSeconds(template.validity.notAfter),
    }),
    subjectPublicKeyInfo: AsnConvert.parse(publicDer, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([
      ...template.extensions,
      createExtension(
        x509.id_ce_subjectKeyIdentifier,
        new x509.SubjectKeyIdentifier(Uint8Array.from(keyId)),
      ),
    ]),
  });
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), issuer.key);
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: Uint8Array.from(signature).buffer,
  });
  return {
    cert: new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

/** X.509 has no fractions of a second. */
const toWholeSeconds = (date: Date): Date => new Date(Math.floor(date.getTime() / 1000) * 1000);
