import { concatBytes } from '../../../base/index.ts';
import { dnsTypes } from './numbers.ts';
import type { DnsQuery } from './query.ts';

/** Encoded resource records, concatenated. */
export type DnsRecords = {
  readonly bytes: Uint8Array;
  /** The end offset of each record. */
  readonly endOffsets: readonly number[];
};

export function joinRecords(records: readonly Uint8Array[]): DnsRecords {
  let end = 0;
  return { bytes: concatBytes(records), endOffsets: records.map(({ length }) => (end += length)) };
}

const noRecords = joinRecords([]);

/** The contents of a DNS response, independent of the client. */
export type DnsAnswer = {
  /** One of `dnsCodes`. */
  readonly responseCode: number;
  /** True if the name is in this server's zone. Sets the AA flag. */
  readonly isAuthoritative: boolean;
  readonly records: DnsRecords;
  /** True if records were left out. Sets the TC flag of a datagram, so that the client uses TCP. */
  readonly isTruncated: boolean;
  /** The authority section, which explains an empty answer. */
  readonly authority: DnsRecords;
  /** Records that the client is likely to need next. They are included only if all of them fit. */
  readonly additional: DnsRecords;
};

const headerBytes = 12;
const optionBytes = 11;
/** The UDP response size that every client accepts. */
const plainBytes = 512;

export type DnsTransport = {
  readonly isDatagram: boolean;
  /** The largest datagram that this server sends, which it also advertises with EDNS. */
  readonly datagramBytesMax: number;
};

/** Returns the number of bytes that a response has for its answer and additional sections. */
export function recordCapacity(
  { edns, questionEndOffset }: DnsQuery,
  { authority }: DnsAnswer,
  { datagramBytesMax, isDatagram }: DnsTransport,
): number {
  const sizeMax = isDatagram
    ? Math.max(plainBytes, Math.min(edns?.sizeMax ?? 0, datagramBytesMax))
    : 0xffff;
  return sizeMax - overheadBytes(questionEndOffset, edns, authority);
}

const overheadBytes = (end: number, edns: DnsQuery['edns'], authority: DnsRecords): number =>
  end + (edns === null ? 0 : optionBytes) + authority.bytes.length;

/**
 * Encodes the response to `message`, which was parsed as `query`. The case of the question's name
 * is preserved. The answer's records must fit into `recordCapacity`.
 *
 * @param first the index of the first record to write. Earlier records wrap around to the end.
 * @param allocate returns the output buffer, which need not be zeroed.
 */
export function writeAnswer(
  message: Uint8Array,
  query: DnsQuery,
  answer: DnsAnswer,
  first: number,
  transport: DnsTransport,
  allocate: (size: number) => Uint8Array,
): Uint8Array {
  const { authority, responseCode, isAuthoritative, isTruncated, records } = answer;
  const { edns, questionEndOffset } = query;
  const { datagramBytesMax, isDatagram } = transport;
  const from = first === 0 ? 0 : (records.endOffsets[first - 1] ?? 0);
  const to = records.bytes.length;
  const size = overheadBytes(questionEndOffset, edns, authority) + to;
  const hasCapacity =
    !isTruncated && to + answer.additional.bytes.length <= recordCapacity(query, answer, transport);
  const additional = hasCapacity ? answer.additional : noRecords;
  const bytes = allocate(size + additional.bytes.length);
  let at = copy(message, 0, questionEndOffset, bytes, 0);
  // Set QR and echo RD. RA stays clear because this server does not recurse.
  const cut = isTruncated && isDatagram ? 0x02 : 0;
  bytes[2] = 0x80 | ((message[2] ?? 0) & 0x79) | (isAuthoritative ? 0x04 : 0) | cut;
  bytes[3] = responseCode & 0x0f;
  putUint16(bytes, 4, questionEndOffset > headerBytes ? 1 : 0);
  putUint16(bytes, 6, records.endOffsets.length);
  putUint16(bytes, 8, authority.endOffsets.length);
  putUint16(bytes, 10, additional.endOffsets.length + (edns === null ? 0 : 1));
  at = copy(records.bytes, from, to, bytes, at);
  at = copy(records.bytes, 0, from, bytes, at);
  at = copy(authority.bytes, 0, authority.bytes.length, bytes, at);
  at = copy(additional.bytes, 0, additional.bytes.length, bytes, at);
  if (edns !== null) {
    putUint16(bytes, at, 0);
    bytes[at + 2] = dnsTypes.OPT;
    putUint16(bytes, at + 3, datagramBytesMax);
    putUint16(bytes, at + 5, (responseCode >> 4) << 8);
    // Echo only the DO flag (RFC 3225, 3).
    putUint16(bytes, at + 7, edns.flags & 0x8000);
    putUint16(bytes, at + 9, 0);
  }
  return bytes;
}

/** Up to this many bytes, copying in a loop is faster than creating a subarray. */
const viewBytes = 200;

/** @returns the offset after the copied bytes. */
function copy(from: Uint8Array, start: number, end: number, bytes: Uint8Array, at: number): number {
  if (end - start > viewBytes) bytes.set(from.subarray(start, end), at);
  else for (let i = start; i < end; i++) bytes[at + i - start] = from[i] as number;
  return at + end - start;
}

function putUint16(bytes: Uint8Array, at: number, number: number): void {
  bytes[at] = number >> 8;
  bytes[at + 1] = number & 0xff;
}

/** Returns a response without records. */
export const emptyAnswer = (responseCode: number): DnsAnswer => ({
  responseCode,
  isAuthoritative: false,
  records: noRecords,
  isTruncated: false,
  authority: noRecords,
  additional: noRecords,
});
