import { concatBytes } from '../../../base/index.ts';
import { dnsTypes } from './numbers.ts';
import type { DnsQuery } from './query.ts';

/** Encoded resource records, concatenated. */
export type DnsRecords = {
  readonly bytes: Uint8Array;
  /** The end offset of each record. */
  readonly ends: readonly number[];
};

export function joinRecords(records: readonly Uint8Array[]): DnsRecords {
  let end = 0;
  return { bytes: concatBytes(records), ends: records.map(({ length }) => (end += length)) };
}

const noRecords = joinRecords([]);

/** The contents of a DNS response, independent of the client. */
export type DnsAnswer = {
  /** One of `dnsCodes`. */
  readonly code: number;
  /** True if the name is in this server's zone. Sets the AA flag. */
  readonly isOurs: boolean;
  readonly records: DnsRecords;
  /** The authority section, which explains an empty answer. */
  readonly authority: DnsRecords;
  /** Records that the client is likely to need next. They are included only if all of them fit. */
  readonly additional: DnsRecords;
};

const headerBytes = 12;
const optionBytes = 11;
/**
 * The UDP response size that every client accepts, and the largest one that avoids fragmentation
 * (RFC 9715).
 */
const plainBytes = 512;
const datagramBytesMax = 1232;

/**
 * Encodes the response to `message`, which was parsed as `query`. The case of the question's name
 * is preserved.
 *
 * @param first the index of the first record to write. Earlier records wrap around to the end.
 * @param isDatagram if true, a response that does not fit is truncated, so that the client retries
 * over TCP.
 * @param allocate returns the output buffer, which need not be zeroed.
 */
export function writeAnswer(
  message: Uint8Array,
  query: DnsQuery,
  answer: DnsAnswer,
  first: number,
  isDatagram: boolean,
  allocate: (size: number) => Uint8Array,
): Uint8Array {
  const { authority, code, isOurs, records } = answer;
  const { edns, end } = query;
  const capacity = isDatagram
    ? Math.max(plainBytes, Math.min(edns?.sizeMax ?? 0, datagramBytesMax))
    : 0xffff;
  const fixed = end + (edns === null ? 0 : optionBytes) + authority.bytes.length;
  const { before, count, from, to } = fitRecords(records, first, capacity - fixed);
  const isTruncated = count < records.ends.length;
  const size = fixed + to - from + before;
  const hasCapacity = !isTruncated && size + answer.additional.bytes.length <= capacity;
  const additional = hasCapacity ? answer.additional : noRecords;
  const bytes = allocate(size + additional.bytes.length);
  let at = copy(message, 0, end, bytes, 0);
  // Set QR and echo RD. RA stays clear because this server does not recurse.
  const cut = isTruncated && isDatagram ? 0x02 : 0;
  bytes[2] = 0x80 | ((message[2] ?? 0) & 0x79) | (isOurs ? 0x04 : 0) | cut;
  bytes[3] = code & 0x0f;
  putUint16(bytes, 4, end > headerBytes ? 1 : 0);
  putUint16(bytes, 6, count);
  putUint16(bytes, 8, authority.ends.length);
  putUint16(bytes, 10, additional.ends.length + (edns === null ? 0 : 1));
  at = copy(records.bytes, from, to, bytes, at);
  at = copy(records.bytes, 0, before, bytes, at);
  at = copy(authority.bytes, 0, authority.bytes.length, bytes, at);
  at = copy(additional.bytes, 0, additional.bytes.length, bytes, at);
  if (edns !== null) {
    putUint16(bytes, at, 0);
    bytes[at + 2] = dnsTypes.OPT;
    putUint16(bytes, at + 3, datagramBytesMax);
    putUint16(bytes, at + 5, (code >> 4) << 8);
    // Echo only the DO flag (RFC 3225, 3).
    putUint16(bytes, at + 7, edns.flags & 0x8000);
    putUint16(bytes, at + 9, 0);
  }
  return bytes;
}

/** The records that fit: the bytes from `from` to `to`, followed by those from 0 to `before`. */
type FittingRecords = {
  readonly from: number;
  readonly to: number;
  readonly before: number;
  readonly count: number;
};

function fitRecords({ bytes, ends }: DnsRecords, first: number, capacity: number): FittingRecords {
  const endOf = (count: number): number => (count === 0 ? 0 : (ends[count - 1] ?? 0));
  const from = endOf(first);
  if (bytes.length <= capacity) return { from, to: bytes.length, before: from, count: ends.length };
  let last = first;
  while (last < ends.length && endOf(last + 1) - from <= capacity) last++;
  const to = endOf(last);
  let before = 0;
  if (last === ends.length) while (endOf(before + 1) <= capacity - (to - from)) before++;
  return { from, to, before: endOf(before), count: last - first + before };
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
export const bareAnswer = (code: number): DnsAnswer => ({
  code,
  isOurs: false,
  records: noRecords,
  authority: noRecords,
  additional: noRecords,
});
