import type { X509Certificate } from 'node:crypto';
import { AsnConvert } from '@peculiar/asn1-schema';
import { Certificate, Name } from '@peculiar/asn1-x509';

/** The size of the input already bounds the work. */
const options = { berOptions: { maxNodes: Number.MAX_SAFE_INTEGER } };

const tags = { integer: 0x02, sequence: 0x30 } as const;

type Element = { readonly tag: number; readonly whole: Buffer; readonly contents: Buffer };

/**
 * Splits DER into its top-level elements. The library needs over a second for a list of 20,000
 * entries, so a reload with it could cause an election.
 */
function splitElements(der: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length; ) {
    const first = der.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (first < 0x80 ? first : der.readUIntBE(at + 2, lengthBytes));
    if (end > der.length) throw new Error('the list is truncated');
    elements.push({
      tag: der.readUInt8(at),
      whole: der.subarray(at, end),
      contents: der.subarray(start, end),
    });
    at = end;
  }
  return elements;
}

function requireTag(element: Element | undefined, tag: number): Element {
  if (element?.tag !== tag) throw new Error(`expected an element with the tag ${tag}`);
  return element;
}

const openSequence = (element: Element | undefined): Element[] =>
  splitElements(requireTag(element, tags.sequence).contents);

const normaliseSerial = (hex: string): string => hex.toLowerCase().replace(/^0+/, '');

/** Ignores the order and encoding of the attributes, which some tools change when they sign a list. */
const normaliseName = (name: Name): string =>
  Array.from(name, (group) => Array.from(group, ({ type, value }) => `${type}=${value.toString()}`))
    .flat()
    .sort()
    .join()
    .toLowerCase();

/**
 * Parses a DER revocation list, and returns a function that tells whether it revokes a certificate.
 * As in etcd, the list's signature and dates are not checked. OpenSSL would reject every client once
 * the list is overdue, and all clients of a CA that has no list.
 *
 * @throws Error if the list is malformed.
 */
export function parseRevocationList(der: Uint8Array): (certificate: X509Certificate) => boolean {
  const [list, ...more] = splitElements(Buffer.from(der));
  if (more.length > 0) throw new Error('other data follows the list');
  // The sequences of a TBSCertList are the algorithm, the issuer and the entries (RFC 5280, 5.1).
  const [, name, entries] = openSequence(openSequence(list)[0]).filter(
    ({ tag }) => tag === tags.sequence,
  );
  const issuer = normaliseName(AsnConvert.parse(requireTag(name, tags.sequence).whole, Name));
  const serials = new Set<string>();
  for (const entry of entries ? openSequence(entries) : [])
    serials.add(
      normaliseSerial(requireTag(openSequence(entry)[0], tags.integer).contents.toString('hex')),
    );
  return ({ raw, serialNumber }) =>
    serials.has(normaliseSerial(serialNumber)) &&
    normaliseName(AsnConvert.parse(raw, Certificate, options).tbsCertificate.issuer) === issuer;
}
