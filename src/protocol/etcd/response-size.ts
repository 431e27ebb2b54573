// Measures responses without reading their values, which may be on disk.
import type { EtcdPermission, File } from '../../core/tree/index.ts';
import type { Init, KeyValue, ResponseOp } from './types.ts';

/** A key of a response. One from the tree also has the length and the file of its value. */
export type ResponseKeyValue = Init<KeyValue> & {
  readonly valueLength?: number;
  readonly file?: File | null;
};

/** The fields through which any response, or a message within one, can be large. */
type LargeFields = {
  readonly [Name in 'kv' | 'prevKv']?: ResponseKeyValue | null | undefined;
} & {
  readonly kvs?: readonly ResponseKeyValue[];
  readonly prevKvs?: readonly ResponseKeyValue[];
  readonly events?: readonly LargeFields[];
  readonly responses?: readonly Init<ResponseOp>[];
  readonly rangeResponse?: LargeFields | null;
  readonly keys?: readonly string[];
  readonly leases?: readonly unknown[];
  readonly users?: readonly string[];
  readonly roles?: readonly string[];
  readonly perm?: readonly EtcdPermission[];
};

/** Bounds the encoding of a key-value pair or a response, apart from its keys, values, text and lists. */
export const overheadBytesMax = 96;

const getValueLength = (kv: ResponseKeyValue): number => kv.valueLength ?? kv.value?.length ?? 0;

export const keyValueBytesMax = (kv: ResponseKeyValue | null | undefined): number =>
  kv ? overheadBytesMax + (kv.key?.length ?? 0) + getValueLength(kv) : 0;

/** Returns an upper bound, within 200 bytes, on the size of `event` in a watch response. */
export const eventBytes = (event: Pick<LargeFields, 'kv' | 'prevKv'>): number =>
  8 + keyValueBytesMax(event.kv) + keyValueBytesMax(event.prevKv);

function varintBytes(value: number): number {
  let bytes = 1;
  for (let limit = 0x80; value >= limit; limit *= 0x80) bytes++;
  return value < 0 ? 10 : bytes;
}

/** Returns the size of a length-delimited field whose number is below 16. */
export const delimitedBytes = (length: number): number => 1 + varintBytes(length) + length;

const numberFieldBytes = (value = 0): number => (value === 0 ? 0 : 1 + varintBytes(value));
const bytesFieldBytes = (length = 0): number => (length === 0 ? 0 : delimitedBytes(length));

function idFieldBytes(id = 0n): number {
  // A number cannot hold all 63 bits.
  return id < 2n ** 28n ? numberFieldBytes(Number(id)) : 4 + numberFieldBytes(Number(id >> 28n));
}

/** Returns the exact size of a field that contains `kv`. */
export function keyValueFieldBytes(kv: ResponseKeyValue | null | undefined): number {
  if (!kv) return 0;
  return delimitedBytes(
    bytesFieldBytes(kv.key?.length) +
      numberFieldBytes(kv.createRevision) +
      numberFieldBytes(kv.modRevision) +
      numberFieldBytes(kv.version) +
      bytesFieldBytes(getValueLength(kv)) +
      idFieldBytes(kv.lease),
  );
}

/** Adds up the approximate size of responses, and lists the files of their values. */
export class ResponseContents {
  bytes = 0;
  readonly files: File[] = [];
  readonly #bytesMax: number;

  /** @param bytesMax Beyond this size, the rest of each list is skipped. */
  constructor(bytesMax: number = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax;
  }

  get exceedsMax(): boolean {
    return this.bytes > this.#bytesMax;
  }

  add(message: unknown): this {
    const { kv, prevKv, kvs, prevKvs, events, responses, keys, leases } = message as LargeFields;
    this.bytes += overheadBytesMax * (1 + (leases?.length ?? 0));
    this.#addKeyValue(kv ?? prevKv);
    const list = kvs ?? prevKvs;
    if (list) for (let i = 0; i < list.length && !this.exceedsMax; i++) this.#addKeyValue(list[i]);
    if (events) this.#addEvents(events);
    if (responses) this.#addOperations(responses);
    const { rangeResponse, users, roles, perm } = message as LargeFields;
    if (rangeResponse) this.add(rangeResponse);
    const names = keys ?? users ?? roles ?? perm?.map(({ key, rangeEnd }) => key + rangeEnd);
    if (names) for (const name of names) this.bytes += overheadBytesMax + name.length;
    return this;
  }

  #addEvents(events: readonly LargeFields[]): void {
    for (const { kv, prevKv } of events) {
      if (this.exceedsMax) return;
      this.#addKeyValue(kv);
      this.#addKeyValue(prevKv);
    }
  }

  #addOperations(operations: NonNullable<LargeFields['responses']>): void {
    for (const { responseRange, responsePut, responseDeleteRange, responseTxn } of operations) {
      this.add(responseRange ?? responsePut ?? responseDeleteRange ?? responseTxn ?? {});
    }
  }

  #addKeyValue(kv: ResponseKeyValue | null | undefined): void {
    this.bytes += keyValueBytesMax(kv);
    if (kv?.file) this.files.push(kv.file);
  }
}
