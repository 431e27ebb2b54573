import { trimBlanks } from '../../base/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { parseAddress } from './address.ts';

/** A parsed `doozer:` URI. */
export type ClusterUri = {
  readonly kind: 'uri';
  /** The `cn` parameter: the name to look up in a boot cluster. It is ignored without one. */
  readonly clusterName: string | null;
  /** The `ca` parameters, as host:port. May be empty if there is a cluster name. */
  readonly addresses: readonly string[];
  /**
   * The `prefer` parameters, as host:port: nodes to use whenever one of them is reachable, such as
   * nearby replicas.
   */
  readonly prefer: readonly string[];
  /** The `sk` parameter. Never print it. */
  readonly secret: string | null;
  /**
   * For `doozers:`, the files named by `tlsca`, `tlscert` and `tlskey`. `null` for `doozer:`, which
   * uses plain TCP.
   */
  readonly tls: TlsFiles | null;
};

/**
 * The result of parsing an invalid URI. `reason` is for display, and never includes the URI, which
 * may contain a secret.
 */
export type InvalidUri = { readonly kind: 'invalid'; readonly reason: string };

const prefix = 'doozer:?';
const tlsPrefix = 'doozers:?';

const tlsKeys = { tlsca: 'caFile', tlscert: 'certFile', tlskey: 'keyFile' } as const;
const isTlsKey = (key: string): key is keyof typeof tlsKeys => Object.hasOwn(tlsKeys, key);

/**
 * Parses `doozer:?ca=HOST:PORT&ca=...&cn=NAME&sk=SECRET`. The scheme `doozers:` enables TLS and
 * also accepts `tlsca=FILE&tlscert=FILE&tlskey=FILE`. `tlsca=der:...` contains the certificates
 * themselves; `tls.caFile` then has that text, which `connect` decodes.
 *
 * `HOST:PORT`, `http://HOST:PORT`, `https://HOST:PORT` and comma-separated lists of them are also
 * accepted. `prefer=HOST:PORT` names a preferred node. The parameters are parsed like an HTTP query: pairs are separated by `&` or
 * `;`, and percent escapes and plus signs are decoded. Unknown keys are ignored, as is `un`, which
 * the original doozer documented but never read.
 */
export function parseUri(given: string): ClusterUri | InvalidUri {
  const text = cleanUri(given);
  const isTls = text.startsWith(tlsPrefix);
  if (/^["']/.test(text)) return invalid('it includes quotation marks; remove them');
  const scheme = findUrlScheme(text);
  if (scheme !== undefined) {
    return invalid(
      `every URL must have the form ${scheme}HOST:PORT; to add a secret, use "doozer:?ca=HOST:PORT&sk=SECRET"`,
    );
  }
  if (!isTls && !text.startsWith(prefix)) {
    return invalid(
      `it must begin with "${prefix}" or "${tlsPrefix}", as in "${prefix}ca=HOST:PORT"`,
    );
  }
  const files: { -readonly [key in keyof TlsFiles]: string } = {};
  const addressSets = { ca: new Set<string>(), prefer: new Set<string>() };
  let clusterName: string | null = null;
  let secret: string | null = null;
  for (const part of text.slice(isTls ? tlsPrefix.length : prefix.length).split(/[&;]/)) {
    if (part === '') continue;
    const pair = parsePair(part);
    if (pair === null) return invalid('a "%" must be followed by two hexadecimal digits of UTF-8');
    const [key, value] = pair;
    if (key === 'ca' || key === 'prefer') {
      const address = parseAddress(value);
      if (address === null) {
        // After a mistyped separator before "sk=", the value contains the secret.
        const shown = value.replace(/[?/]?sk=.*$/s, '...');
        return invalid(`"${shown}" is not a valid address: use HOST or HOST:PORT`);
      }
      addressSets[key].add(address);
    } else if (key === 'cn') clusterName ??= value;
    else if (key === 'sk') secret ??= value;
    else if (isTlsKey(key)) {
      if (!isTls)
        return invalid(`"${key}" requires TLS, so the URI must begin with "${tlsPrefix}"`);
      if (value === '') return invalid(`the file name after "${key}=" is empty`);
      files[tlsKeys[key]] ??= value;
    }
  }
  if (clusterName === '') return invalid('the cluster name after "cn=" is empty');
  const [addresses, prefer] = [[...addressSets.ca], [...addressSets.prefer]];
  if (addresses.length === 0 && clusterName === null) {
    return invalid('it needs an address, as in "doozer:?ca=127.0.0.1:8046"');
  }
  if ((files.certFile === undefined) !== (files.keyFile === undefined)) {
    return invalid('"tlscert" and "tlskey" must be given together');
  }
  return { kind: 'uri', clusterName, addresses, prefer, secret, tls: isTls ? files : null };
}

/**
 * Formats a URI that needs no escapes in single quotes or in an environment file. The secret comes
 * last, so that a truncated URI cannot retain it and lose the CAs.
 */
export function formatUri(
  addresses: readonly string[],
  tls: Pick<TlsFiles, 'caFile'> | null,
  secret?: string,
  clientFiles?: Omit<TlsFiles, 'caFile'>,
): string {
  const { certFile: tlscert, keyFile: tlskey } = clientFiles ?? {};
  const pairs = [
    ...addresses.map((address) => ['ca', address]),
    ...Object.entries({ tlsca: tls?.caFile, tlscert, tlskey, sk: secret }),
  ].flatMap(([key, value]) => (value === undefined ? [] : `${key}=${encode(value)}`));
  return (tls === null ? prefix : tlsPrefix) + pairs.join('&');
}

const encode = (text: string): string =>
  encodeURIComponent(text)
    .replaceAll('%3A', ':')
    .replace(/[!'()*~]/g, (mark) => `%${mark.charCodeAt(0).toString(16)}`);

/**
 * Returns the given valid URI with `address` as its only node. Other parameters, such as the
 * secret, are kept.
 */
export function uriWithAddress(given: string, address: string): string {
  const uri = cleanUri(given);
  const query = uri.indexOf('?') + 1;
  const rest = uri
    .slice(query)
    .split(/[&;]/)
    .filter((part) => !['ca', 'cn', 'prefer'].includes(parsePair(part)?.[0] ?? ''));
  return uri.slice(0, query) + [`ca=${encodeURIComponent(address)}`, ...rest].join('&');
}

/**
 * Strips the whitespace and byte order mark that a URI read from a file may have (a UTF-16 mark
 * decodes to two replacement characters). Converts an address or URL, or a comma-separated list of
 * them, to a URI.
 */
export function cleanUri(given: string): string {
  const text = trimBlanks(given).replace(/^\ufffd\ufffd(?=doozer)/, '');
  const scheme = findUrlScheme(text);
  const parts = text.split(',').map(trimBlanks);
  const addresses =
    scheme === undefined
      ? parts
      : parts.map((url) => url.replace(new RegExp(`^${scheme}|/$`, 'gi'), ''));
  if (!addresses.every((part) => /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+)(:[0-9]+)?$/i.test(part)))
    return text;
  const start = scheme === 'https://' ? tlsPrefix : prefix;
  return start + addresses.map((address) => `ca=${address}`).join('&');
}

const findUrlScheme = (text: string): string | undefined =>
  /^https?:\/\//i.exec(text)?.[0].toLowerCase();

const invalid = (reason: string): InvalidUri => ({ kind: 'invalid', reason });

/** Decodes a key and its value. A key without `=` has an empty value. */
function parsePair(part: string): readonly [string, string] | null {
  const equals = part.indexOf('=');
  const key = decode(equals < 0 ? part : part.slice(0, equals));
  const value = decode(equals < 0 ? '' : part.slice(equals + 1));
  return key === null || value === null ? null : [key, value];
}

function decode(text: string): string | null {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch {
    return null;
  }
}
