import type {
  BootNumber,
  ClusterTime,
  LeaseId,
  Lineage,
  LogIndex,
  NodeId,
  SessionId,
  Term,
} from '../base/index.ts';
import { parseClusterId } from '../base/index.ts';
import type { Position } from '../core/raft/index.ts';
import { Reader } from './reader.ts';
import { type FieldCodec as AnyPart, createTableHelpers } from './table.ts';
import { encodeUtf8, type Writer } from './writer.ts';

/*
 * Field codecs for the binary formats that nodes exchange and store: consecutive little-endian
 * fields.
 */

export type BinaryCodec<T> = AnyPart<T, Writer, Reader>;

export const { byKind, fields, kind, oneOf, record } = createTableHelpers<Writer, Reader>();

/** A u64 from 0 to 2^53 - 1. */
const unsigned = <Count extends number>(): BinaryCodec<Count> => ({
  write: (to, value) => to.u64(value),
  read: (from) => from.u64() as Count,
});
export const whole = unsigned<number>();
export const bootNumber = unsigned<BootNumber>();
export const clusterTime = unsigned<ClusterTime>();
export const leaseId = unsigned<LeaseId>();
export const logIndex = unsigned<LogIndex>();
export const sessionId = unsigned<SessionId>();
export const term = unsigned<Term>();
/** i64, within +-(2^53 - 1). */
export const signed: BinaryCodec<number> = {
  write: (to, value) => to.i64(value),
  read: (from) => from.i64(),
};
export const u16: BinaryCodec<number> = {
  write: (to, value) => to.u16(value),
  read: (from) => from.u16(),
};
export const u32: BinaryCodec<number> = {
  write: (to, value) => to.u32(value),
  read: (from) => from.u32(),
};
export const flag: BinaryCodec<boolean> = {
  write: (to, value) => to.u8(value ? 1 : 0),
  read: (from) => from.flag(),
};
export const nodeId: BinaryCodec<NodeId> = {
  write: (to, value) => to.ascii(value),
  read: (from) => from.nodeId(),
};
/** UTF-8 with a u16 length prefix. */
export const text: BinaryCodec<string> = {
  write: (to, value) => to.bytesWithU16Length(encodeUtf8(value)),
  read: (from) => from.text(),
};
/** Bytes with a u16 length prefix. */
export const shortBytes: BinaryCodec<Uint8Array> = {
  write: (to, value) => to.bytesWithU16Length(value),
  read: (from) => from.bytesWithU16Length(),
};
/** Bytes with a u32 length prefix. */
export const longBytes: BinaryCodec<Uint8Array> = {
  write: (to, value) => to.bytesWithU32Length(value),
  read: (from) => from.bytesWithU32Length(),
};

/** An enum, encoded as its u8 index in `words` plus `first`. */
export const enumOf = <const Word extends string>(
  words: readonly Word[],
  first = 0,
): BinaryCodec<Word> => ({
  write: (to, value) => to.u8(first + words.indexOf(value)),
  read(from) {
    const number = from.u8();
    return (
      words[number - first] ??
      from.fail(
        `invalid enum value ${number}, expected one of ${words.join(', ')}`,
        from.offset - 1,
      )
    );
  },
});

/** An optional value, preceded by a presence flag. */
export const orNull = <T>({ write, read }: BinaryCodec<T>): BinaryCodec<T | null> => ({
  write(to, value) {
    to.u8(value === null ? 0 : 1);
    if (value !== null) write(to, value);
  },
  read: (from) => (from.flag() ? read(from) : null),
});

/** A list with a count prefix. */
export const list = <T>(
  { write, read }: BinaryCodec<T>,
  countMax = Infinity,
  width: 'u16' | 'u32' = 'u32',
): BinaryCodec<readonly T[]> => ({
  write(to, values) {
    to[width](values.length);
    for (const value of values) write(to, value);
  },
  read(from) {
    const { offset } = from;
    const count = from.checkItemCount(from[width](), 1);
    if (count > countMax) from.fail(`${count} items exceed the limit of ${countMax}`, offset);
    const values: T[] = [];
    for (let i = 0; i < count; i++) values.push(read(from));
    return values;
  },
});

/** A nested encoding with a u32 length prefix. */
export const nested = <T>(
  encode: (value: T) => Uint8Array,
  decode: (bytes: Uint8Array) => T,
): BinaryCodec<T> => ({
  write: (to, value) => to.bytesWithU32Length(encode(value)),
  read: (from) => decode(from.bytesWithU32Length()),
});

export const position: BinaryCodec<Position> = record({ index: logIndex, term });

export const lineage: BinaryCodec<Lineage> = record({
  clusterId: {
    write: (to: Writer, value: Lineage['clusterId']) => to.ascii(value),
    read: (from: Reader) =>
      parseClusterId(from.ascii(16)) ??
      from.fail('a cluster id must be 16 characters of A-Z2-7', from.offset - 16),
  },
  epoch: whole,
  epochId: text,
});

/** Decodes `bytes` with `read`, which must consume all of them. @throws ERR_BAD_FRAME */
export function decode<T>(bytes: Uint8Array, what: string, read: (from: Reader) => T): T {
  const from = new Reader(bytes, what);
  const value = read(from);
  from.expectEnd();
  return value;
}
