/** Equal for equal bodies. A plan compares these, so that it needs no body in memory. */
export type Fingerprint = string;

/** No counter has a longer value. */
const literalBytesMax = 20;

/** @param hash  a cryptographic hash with more than 20 characters, so that it differs from every short body. */
export const toFingerprint = (body: Uint8Array, hash: (body: Uint8Array) => string): Fingerprint =>
  body.length > literalBytesMax ? hash(body) : String.fromCharCode(...body);

/** Returns the number that the body consists of, or `null`. */
export const toInteger = (fingerprint: Fingerprint): bigint | null =>
  fingerprint.length <= literalBytesMax && /^-?[0-9]+$/.test(fingerprint)
    ? BigInt(fingerprint)
    : null;
