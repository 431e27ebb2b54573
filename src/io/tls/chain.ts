import type { X509Certificate } from 'node:crypto';

const chainLengthMax = 8;

export const getExpiryMs = ({ validTo }: X509Certificate): number => Date.parse(validTo);

const getPathExpiryMs = (path: readonly X509Certificate[]): number =>
  Math.min(...path.map(getExpiryMs));

const hasSigned = (signer: X509Certificate, signed: X509Certificate): boolean =>
  signed.checkIssued(signer) && signed.verify(signer.publicKey);

/**
 * Returns the certificates from `leaf` up to the last one that `authorities` contains, or `null` if
 * none of them vouches for it. Of several paths it returns the one that stays valid longest,
 * because OpenSSL also prefers a renewed CA to its expired predecessor.
 */
export function findTrustPath(
  leaf: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): readonly X509Certificate[] | null {
  const candidates = [...authorities, ...intermediates];
  // Memoised by depth, so that certificates that sign each other cannot cause exponential work.
  const known = new Map<string, readonly X509Certificate[] | null>();
  const search = (current: X509Certificate, depth: number): readonly X509Certificate[] | null => {
    const { fingerprint256 } = current;
    const key = `${depth} ${fingerprint256}`;
    const cached = known.get(key);
    if (cached !== undefined) return cached;
    const isTrusted = authorities.some((each) => each.fingerprint256 === fingerprint256);
    const isLast = depth === chainLengthMax || (isTrusted && hasSigned(current, current));
    const signers = isLast
      ? []
      : candidates.filter(
          (each) => each.fingerprint256 !== fingerprint256 && hasSigned(each, current),
        );
    const [above] = signers
      .map((signer) => search(signer, depth + 1))
      .filter((path) => path !== null)
      .sort((a, b) => getPathExpiryMs(b) - getPathExpiryMs(a));
    const path = above === undefined && !isTrusted ? null : [current, ...(above ?? [])];
    known.set(key, path);
    return path;
  };
  return search(leaf, 0);
}

/** Omits each CA certificate for which the list has a later one with the same name and key. */
export const withoutRenewed = (authorities: readonly X509Certificate[]): X509Certificate[] =>
  authorities.filter(
    (old) =>
      !authorities.some(
        (other) =>
          other.subject === old.subject &&
          getExpiryMs(other) > getExpiryMs(old) &&
          other.publicKey.equals(old.publicKey),
      ),
  );

/** OpenSSL's trust settings for serverAuth and clientAuth in DER, as `openssl x509 -addtrust` appends them. */
const trustSettings = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * Returns PEM that marks as trusted each intermediate CA whose issuer is not in the list. Go trusts
 * every certificate in a CA file, but OpenSSL otherwise needs a chain up to a self-signed one.
 */
export const formatTrustAnchors = (authorities: readonly X509Certificate[]): string =>
  authorities
    .filter((each) => each.ca && ![each, ...authorities].some((other) => each.checkIssued(other)))
    .map(({ raw }) =>
      Buffer.concat([raw, trustSettings])
        .toString('base64')
        .replace(/.{1,64}/g, '$&\n'),
    )
    .map(
      (lines) => `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`,
    )
    .join('');
