import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import type { AdmissionCheck } from './admission.ts';
import { allowsUsage, extendedKeyUsageIds, formatAltNames, matchesAddress } from './material.ts';
import { describeCertificateError } from './reasons.ts';

/** Returns the common name of a verified certificate, or `null` if there is not exactly one. */
export function getVerifiedCommonName(socket: Duplex): string | null {
  if (!(socket instanceof TLSSocket && socket.authorized)) return null;
  // Node returns an array if the subject has several.
  const name: unknown = socket.getPeerCertificate().subject?.CN;
  return typeof name === 'string' ? name : null;
}

/**
 * Returns the reason to reject an incoming peer connection, or `null` to accept it. A peer's
 * certificate must be signed by the configured CA, and by default must allow server authentication.
 */
export function checkPeerCertificate(
  socket: Duplex,
  rules: { readonly checkAdmission: AdmissionCheck; readonly acceptsClientOnlyPeers?: boolean },
): string | null {
  if (!(socket instanceof TLSSocket)) return 'certificate: peer does not use TLS';
  const leaf = socket.getPeerX509Certificate();
  if (leaf === undefined) return 'certificate: peer presented none';
  if (!socket.authorized) {
    return `certificate: peer certificate is ${describeCertificateError(String(socket.authorizationError))}`;
  }
  const refusal = rules.checkAdmission(socket.getPeerCertificate(true));
  if (refusal !== null) return `certificate: peer certificate ${refusal}`;
  return rules.acceptsClientOnlyPeers || allowsUsage(leaf, extendedKeyUsageIds.server)
    ? null
    : 'certificate: peer certificate is for clients only';
}

/**
 * Returns the reason to reject a peer that claims `address`, or `null` if its certificate matches.
 * Other nodes verify the same certificate when they dial that address, so a genuine peer always
 * passes, while a client's certificate does not.
 */
export function checkPeerName(socket: Duplex, address: string): string | null {
  const leaf = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
  if (leaf === undefined || matchesAddress(leaf, address)) return null;
  return `certificate: peer claims the address ${address}, but its certificate is for ${formatAltNames(leaf)}`;
}
