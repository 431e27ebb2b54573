import { joined } from '../../../base/index.ts';
import { dnsTypes } from './numbers.ts';
import type { DnsQuery } from './query.ts';

/** Records as they stand in an answer, one after the other. */
export type DnsRecords = {
  readonly bytes: Uint8Array;
  /** Where each of them ends. */
  readonly ends: readonly number[];
};

export function recordsOf(records: readonly Uint8Array[]): DnsRecords {
  let end = 0;
  return { bytes: joined(records), ends: records.map(({ length }) => (end += length)) };
}

const noRecords = recordsOf([]);

/** What is said to a question, whoever asks it. */
export type DnsAnswer = {
  /** One of `dnsCodes`. */
  readonly code: number;
  /** The name is of our own zone. */
  readonly isOurs: boolean;
  readonly records: DnsRecords;
  /** Why there are none, or nothing. */
  readonly authority: DnsRecords;
  /** What will be asked next: all of it where there is room, else none. */
  readonly additional: DnsRecords;
};

const headBytes = 12;
const optionBytes = 11;
/** What everybody takes, and what is sent over UDP at most: more would be cut in pieces on its way (RFC 9715). */
const plainBytes = 512;
const datagramBytesMax = 1232;

/**
 * The answer to `message`, which was read as `query`. The letters of its name stay as they were typed.
 *
 * @param first the record to begin with; those before it follow the last.
 * @param isDatagram what has no room in one is left out, and the other side told to ask over TCP.
 * @param allocate gives the bytes to write on, whatever stands there.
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
  const room = isDatagram
    ? Math.max(plainBytes, Math.min(edns?.sizeMax ?? 0, datagramBytesMax))
    : 0xffff;
  const fixed = end + (edns === null ? 0 : optionBytes) + authority.bytes.length;
  const { before, count, from, to } = fitting(records, first, room - fixed);
  const isCut = count < records.ends.length;
  const size = fixed + to - from + before;
  const hasRoom = !isCut && size + answer.additional.bytes.length <= room;
  const additional = hasRoom ? answer.additional : noRecords;
  const bytes = allocate(size + additional.bytes.length);
  let at = copy(message, 0, end, bytes, 0);
  // It is an answer, and RD is as it was; nobody is asked for anything here.
  const cut = isCut && isDatagram ? 0x02 : 0;
  bytes[2] = 0x80 | ((message[2] ?? 0) & 0x79) | (isOurs ? 0x04 : 0) | cut;
  bytes[3] = code & 0x0f;
  put(bytes, 4, end > headBytes ? 1 : 0);
  put(bytes, 6, count);
  put(bytes, 8, authority.ends.length);
  put(bytes, 10, additional.ends.length + (edns === null ? 0 : 1));
  at = copy(records.bytes, from, to, bytes, at);
  at = copy(records.bytes, 0, before, bytes, at);
  at = copy(authority.bytes, 0, authority.bytes.length, bytes, at);
  at = copy(additional.bytes, 0, additional.bytes.length, bytes, at);
  if (edns !== null) {
    put(bytes, at, 0);
    bytes[at + 2] = dnsTypes.OPT;
    put(bytes, at + 3, datagramBytesMax);
    put(bytes, at + 5, (code >> 4) << 8);
    // Of the flags, DO is said back (RFC 3225, 3).
    put(bytes, at + 7, edns.flags & 0x8000);
    put(bytes, at + 9, 0);
  }
  return bytes;
}

/** Those that have room: the bytes from `from` to `to`, and then those from the beginning to `before`. */
type Fitting = {
  readonly from: number;
  readonly to: number;
  readonly before: number;
  readonly count: number;
};

function fitting({ bytes, ends }: DnsRecords, first: number, room: number): Fitting {
  const endOf = (count: number): number => (count === 0 ? 0 : (ends[count - 1] ?? 0));
  const from = endOf(first);
  if (bytes.length <= room) return { from, to: bytes.length, before: from, count: ends.length };
  let last = first;
  while (last < ends.length && endOf(last + 1) - from <= room) last++;
  const to = endOf(last);
  let before = 0;
  if (last === ends.length) while (endOf(before + 1) <= room - (to - from)) before++;
  return { from, to, before: endOf(before), count: last - first + before };
}

/** A view costs as much as so many bytes that are copied by hand. */
const viewBytes = 200;

/** @returns where the copy ends. */
function copy(from: Uint8Array, start: number, end: number, bytes: Uint8Array, at: number): number {
  if (end - start > viewBytes) bytes.set(from.subarray(start, end), at);
  else for (let i = start; i < end; i++) bytes[at + i - start] = from[i] as number;
  return at + end - start;
}

function put(bytes: Uint8Array, at: number, number: number): void {
  bytes[at] = number >> 8;
  bytes[at + 1] = number & 0xff;
}

/** Without a record. */
export const bareAnswer = (code: number): DnsAnswer => ({
  code,
  isOurs: false,
  records: noRecords,
  authority: noRecords,
  additional: noRecords,
});
