/**
 * Describes an OpenSSL verification error code, as a phrase that completes "the certificate is".
 */
export const describeCertificateError = (code: string): string => certificateReasons[code] ?? code;

const untrustedReason = 'not signed by a trusted CA';
const certificateReasons: Readonly<Record<string, string>> = {
  // OpenSSL gives this code for any certificate in the chain, and Node does not say which.
  CERT_HAS_EXPIRED:
    'signed by an expired CA, or has itself expired: check the dates of both, and the clocks',
  CERT_NOT_YET_VALID: 'not valid yet: check the clocks of both machines',
  DEPTH_ZERO_SELF_SIGNED_CERT: untrustedReason,
  SELF_SIGNED_CERT_IN_CHAIN: untrustedReason,
  UNABLE_TO_GET_ISSUER_CERT: untrustedReason,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrustedReason,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrustedReason,
  CERT_SIGNATURE_FAILURE: untrustedReason,
  INVALID_PURPOSE: 'not valid for this side of the connection (extendedKeyUsage)',
  CERT_UNTRUSTED: untrustedReason,
};

/**
 * Returns the system's message for a failed connection. For a name with several addresses, it lists
 * the error for each.
 */
export function describeSystemError(error: Error): string {
  if (error.message !== '' || !(error instanceof AggregateError)) return error.message;
  const all = error.errors.map((each: Error) => each.message);
  return all.sort().join(', ');
}

/** Readable descriptions of connection error codes. */
export const networkReasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ENOTFOUND: 'no such host',
  ETIMEDOUT: 'no response',
};

/**
 * Explains why an outgoing TLS handshake failed, with a hint. Returns `null` if the error is
 * unrelated to TLS.
 */
export function describeHandshakeError(error: NodeJS.ErrnoException): string | null {
  const { code = '', message } = error;
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = (error as { cert?: { subjectaltname?: string } }).cert?.subjectaltname;
    return `its certificate is for ${names ?? 'no name at all'}, not for that address`;
  }
  const reason = certificateReasons[code];
  if (reason === untrustedReason)
    return `its certificate is ${untrustedReason}: check the CA file, or that both sides use the same tls-authority`;
  if (reason !== undefined) return `its certificate is ${reason}`;
  if (/wrong version number|packet length too long|unknown protocol|http request/i.test(message)) {
    return 'it does not speak TLS (a doozer: URI, or a node without a certificate?)';
  }
  if (/alert (bad|unknown|unsupported|expired|revoked|certificate|access)/i.test(message)) {
    return 'it rejected the client certificate, or requires one';
  }
  if (/alert protocol version|unsupported protocol/i.test(message)) {
    return 'it does not support TLS 1.2 or newer';
  }
  if (/before secure TLS connection was established/i.test(message)) {
    return 'it closed the connection during the TLS handshake: does it speak TLS?';
  }
  return null;
}
