const pattern =
  /^TLS_(?:RSA|ECDHE_(RSA|ECDSA))_WITH_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|AES_128_CBC_SHA(?:256)?|AES_256_CBC_SHA|CHACHA20_POLY1305(?:_SHA256)?)$/;

export const isTls13Suite = (name: string): boolean =>
  /^TLS_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256)$/.test(name);

/** Converts the IANA name of a cipher suite to OpenSSL's, or returns `null` if it is not supported. */
export function toOpenSslSuite(name: string): string | null {
  if (isTls13Suite(name)) return name;
  const [, signature, cipher] = pattern.exec(name) ?? [];
  if (cipher === undefined) return null;
  const prefix = signature === undefined ? '' : `ECDHE-${signature}-`;
  if (cipher.startsWith('CHACHA20')) return prefix === '' ? null : `${prefix}CHACHA20-POLY1305`;
  return prefix + cipher.replace('AES_', 'AES').replace('_CBC', '').replaceAll('_', '-');
}
