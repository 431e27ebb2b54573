// Decides which of the certificates that the CA has signed may connect.
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, PeerCertificate } from 'node:tls';
import { readRevocationLists, tlsFileError } from './files.ts';
import { matchesHost } from './material.ts';

type IsRevoked = (certificate: X509Certificate) => boolean;

export type AdmissionRules = {
  /** `parse` is passed in, so that the client library does not include its parser. */
  readonly revocation?: {
    readonly files: readonly string[];
    readonly parse: (der: Uint8Array) => IsRevoked;
  };
  /** If set, the common name must be one of these. */
  readonly allowedNames?: readonly string[] | undefined;
  /** If set, the certificate must be valid for one of these names or IP addresses. */
  readonly allowedHosts?: readonly string[] | undefined;
};

/** Completes "the certificate ..." with the reason to reject it, or returns `null`. */
export type AdmissionCheck = (certificate: PeerCertificate) => string | null;

/** Reads the revocation lists. @throws ERR_BAD_ARGUMENT naming the file. */
export function loadAdmissionCheck(rules: AdmissionRules): AdmissionCheck {
  const { allowedHosts, allowedNames, revocation } = rules;
  const lists = revocation?.files.flatMap((path) =>
    readRevocationLists(path).map((der) => {
      try {
        return revocation.parse(der);
      } catch (error) {
        throw tlsFileError(path, 'expected a revocation list in PEM or DER format', error);
      }
    }),
  );
  return (certificate) => {
    if (lists?.some((isRevoked) => listChain(certificate).some(isRevoked))) return 'is revoked';
    if (allowedNames?.every((name) => name !== certificate.subject?.CN))
      return 'has a common name that is not allowed';
    if (allowedHosts?.every((host) => !matchesHost(new X509Certificate(certificate.raw), host)))
      return 'is not valid for an allowed host';
    return null;
  };
}

function listChain(leaf: PeerCertificate): X509Certificate[] {
  // A root is its own issuer, and the set ends that cycle.
  const chain = new Set<PeerCertificate & Partial<DetailedPeerCertificate>>([leaf]);
  for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
  return Array.from(chain, ({ raw }) => new X509Certificate(raw));
}
