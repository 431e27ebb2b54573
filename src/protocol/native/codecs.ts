import type {
  BootNumber,
  ClusterId,
  LeaseId,
  LogIndex,
  NodeId,
  Revision,
  SessionId,
  Term,
} from '../../base/index.ts';
import { assert, parseClusterId, parseNodeId } from '../../base/index.ts';
import {
  type TrailingFieldCodec as AnyLastPart,
  type FieldCodec as AnyPart,
  createTableHelpers,
} from '../table.ts';
import { Unpacker } from './msgpack.ts';
import type { Packer } from './packer.ts';

/** Encodes and decodes one value as msgpack. */
export type MsgpackCodec<T> = AnyPart<T, Packer, Unpacker>;
export type TrailingMsgpackCodec<T> = AnyLastPart<T, Packer, Unpacker>;

export const { byKind, fields, kind, oneOf, record } = createTableHelpers<Packer, Unpacker>();

/** An integer from 0 to 2^53 - 1. */
const unsigned = <Count extends number>(): MsgpackCodec<Count> => ({
  write: (to, value) => to.number(value),
  read: (from) => from.unsignedInteger() as Count,
});
export const whole = unsigned<number>();
export const bootNumber = unsigned<BootNumber>();
export const leaseId = unsigned<LeaseId>();
export const logIndex = unsigned<LogIndex>();
export const revision = unsigned<Revision>();
export const sessionId = unsigned<SessionId>();
export const term = unsigned<Term>();
/** An integer within +-(2^53 - 1). */
export const signed: MsgpackCodec<number> = {
  write: (to, value) => to.number(value),
  read: (from) => from.signedInteger(),
};
export const flag: MsgpackCodec<boolean> = {
  write: (to, value) => to.flag(value),
  read: (from) => from.flag(),
};
export const text: MsgpackCodec<string> = {
  write: (to, value) => to.text(value),
  read: (from) => from.text(),
};
/** Decoded as a view of the message. */
export const bytes: MsgpackCodec<Uint8Array> = {
  write: (to, value) => to.binary(value),
  read: (from) => from.binary(),
};
export const nodeId: MsgpackCodec<NodeId> = {
  write: text.write,
  read: (from) => parseNodeId(from.text()) ?? from.fail('invalid node id'),
};
export const clusterId: MsgpackCodec<ClusterId> = {
  write: text.write,
  read: (from) => parseClusterId(from.text()) ?? from.fail('invalid cluster id'),
};

/** An enum, encoded as its index in `words`. */
export const enumOf = <const Word extends string>(words: readonly Word[]): MsgpackCodec<Word> => ({
  write: (to, value) => to.number(words.indexOf(value)),
  read: (from) => words[from.unsignedInteger()] ?? from.fail(`expected one of ${words.join(', ')}`),
});

export const orNull = <T>({ write, read }: MsgpackCodec<T>): MsgpackCodec<T | null> => ({
  write: (to, value) => (value === null ? to.null() : write(to, value)),
  read: (from) => (from.consumeNull() ? null : read(from)),
});

/** A trailing field that is omitted when it has its default value. */
export const withDefault = <T>(
  defaultValue: T,
  { write, read }: MsgpackCodec<T>,
): TrailingMsgpackCodec<T> => ({
  write,
  read: (from) => (from.valuesLeftInList === 0 ? defaultValue : read(from)),
  isOmitted: (value) => value === defaultValue,
});

/** A last field that is omitted if it is `undefined`. */
export const optional = <T>(part: MsgpackCodec<T>): TrailingMsgpackCodec<T | undefined> =>
  withDefault(undefined, part as MsgpackCodec<T | undefined>);

/** Like `optional`, but nil if it is `undefined` and a later field follows. */
export const skippable = <T>({
  write,
  read,
}: MsgpackCodec<T>): TrailingMsgpackCodec<T | undefined> => ({
  write: (to, value) => (value === undefined ? to.null() : write(to, value)),
  read: (from) => (from.valuesLeftInList === 0 || from.consumeNull() ? undefined : read(from)),
  isOmitted: (value) => value === undefined,
});

/** Like `optional`, and also omitted before the protocol `version`. */
export const since = <T>(
  version: number,
  part: MsgpackCodec<T>,
): TrailingMsgpackCodec<T | undefined> => ({
  ...optional(part),
  isOmitted: (value, to) => value === undefined || to.version < version,
});

export const list = <T>(
  { write, read }: MsgpackCodec<T>,
  lengthMax?: number,
): MsgpackCodec<readonly T[]> => ({
  write(to, values) {
    assert(Array.isArray(values), 'expected an array');
    to.beginList(values.length);
    for (const value of values) write(to, value);
  },
  read: (from) =>
    from.decodeInList(() => {
      const values: T[] = [];
      while (from.valuesLeftInList > 0) values.push(read(from));
      return values;
    }, lengthMax),
});

/** @throws ERR_BAD_FRAME unless `bytes` contains exactly one value that `read` accepts. */
export function unpack<T>(bytes: Uint8Array, what: string, read: (from: Unpacker) => T): T {
  const from = new Unpacker(bytes, what);
  const value = read(from);
  from.expectEnd();
  return value;
}

/**
 * A list that the receiver rejects if it has more than `decodedMax` items. Further items are
 * skipped and leave holes, so that the error can report the length without first allocating
 * millions of objects.
 */
export const countedList = <T>(
  part: MsgpackCodec<T>,
  decodedMax: number,
): MsgpackCodec<readonly T[]> => ({
  write: list(part).write,
  read: (from) =>
    from.decodeInList(() => {
      const length = from.valuesLeftInList;
      const values: T[] = [];
      while (from.valuesLeftInList > 0 && values.length < decodedMax) values.push(part.read(from));
      from.skipRestOfList();
      values.length = length;
      return values;
    }),
});

/**
 * Returns a function that decodes the next item of a message that is one list, or returns `null`
 * after the last.
 *
 * @throws ERR_BAD_FRAME, as does the function.
 */
export function unpackLazily<T>(
  bytes: Uint8Array,
  what: string,
  { read }: MsgpackCodec<T>,
  lengthMax: number,
): () => T | null {
  const from = new Unpacker(bytes, what);
  const length = from.enterRootList(lengthMax);
  if (length === 0) from.expectEnd();
  return () => {
    if (from.valuesLeftInList === 0) return null;
    const value = read(from);
    if (from.valuesLeftInList === 0) from.expectEnd();
    return value;
  };
}
