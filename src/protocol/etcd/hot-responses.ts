// Hand-written encoders for the responses of KV and Watch (see docs/internals/etcd.md for the
// measurements). A property test compares them with the library.
import { noBytes, utf8 } from '../../base/index.ts';
import * as messages from './messages.ts';
import { eventBytes, keyValueBytesMax, overheadBytesMax } from './response-size.ts';
import { ReverseWriter } from './reverse-writer.ts';
import { areSameEvents } from './same-events.ts';
import type { MessageType } from './schema.ts';
import type * as etcd from './types.ts';

type Maybe<T> = etcd.Init<T> | null | undefined;
type List<T> = etcd.Init<readonly T[]> | undefined;

const to = new ReverseWriter();

function keyValuesBytesMax(kvs: List<etcd.KeyValue> = []): number {
  let bytes = 0;
  for (const kv of kvs) bytes += keyValueBytesMax(kv);
  return bytes;
}

function txnBytesMax({ responses = [] }: etcd.Init<etcd.TxnResponse>): number {
  let bytes = 0;
  for (const op of responses) {
    bytes += overheadBytesMax + keyValueBytesMax(op.responsePut?.prevKv);
    if (op.responseRange) bytes += keyValuesBytesMax(op.responseRange.kvs);
    if (op.responseDeleteRange) bytes += keyValuesBytesMax(op.responseDeleteRange.prevKvs);
    if (op.responseTxn) bytes += txnBytesMax(op.responseTxn);
  }
  return bytes;
}

function watchBytesMax({ events = [], cancelReason = '' }: etcd.Init<etcd.WatchResponse>): number {
  let bytes = 3 * cancelReason.length;
  for (const event of events) bytes += eventBytes(event);
  return bytes;
}

function writeHeader(header: Maybe<etcd.ResponseHeader>): void {
  if (!header) return;
  const end = to.writeOffset;
  to.writeNumberField(4, header.raftTerm);
  to.writeNumberField(3, header.revision);
  to.writeBigintField(2, header.memberId);
  to.writeBigintField(1, header.clusterId);
  to.wrapAsField(1, end);
}

function writeKeyValue(field: number, kv: Maybe<etcd.KeyValue>): void {
  if (!kv) return;
  const end = to.writeOffset;
  to.writeBigintField(6, kv.lease);
  to.writeBytesField(5, kv.value);
  to.writeNumberField(4, kv.version);
  to.writeNumberField(3, kv.modRevision);
  to.writeNumberField(2, kv.createRevision);
  to.writeLatin1Field(1, kv.key);
  to.wrapAsField(field, end);
}

function writeKeyValues(field: number, kvs: List<etcd.KeyValue> = []): void {
  for (let i = kvs.length - 1; i >= 0; i--) writeKeyValue(field, kvs[i]);
}

function writeRange(response: etcd.Init<etcd.RangeResponse>): void {
  to.writeNumberField(4, response.count);
  to.writeBoolField(3, response.more);
  writeKeyValues(2, response.kvs);
  writeHeader(response.header);
}

function writePut(response: etcd.Init<etcd.PutResponse>): void {
  writeKeyValue(2, response.prevKv);
  writeHeader(response.header);
}

function writeDeleteRange(response: etcd.Init<etcd.DeleteRangeResponse>): void {
  writeKeyValues(3, response.prevKvs);
  to.writeNumberField(2, response.deleted);
  writeHeader(response.header);
}

function writeNested<T>(field: number, write: (value: T) => void, value?: T | null): void {
  if (!value) return;
  const end = to.writeOffset;
  write(value);
  to.wrapAsField(field, end);
}

function writeOperation(op: etcd.Init<etcd.ResponseOp>): void {
  if (op.responseRange) writeNested(1, writeRange, op.responseRange);
  else if (op.responsePut) writeNested(2, writePut, op.responsePut);
  else if (op.responseDeleteRange) writeNested(3, writeDeleteRange, op.responseDeleteRange);
  else writeNested(4, writeTxn, op.responseTxn);
}

function writeTxn({ header, succeeded, responses = [] }: etcd.Init<etcd.TxnResponse>): void {
  for (let i = responses.length - 1; i >= 0; i--) writeNested(3, writeOperation, responses[i]);
  to.writeBoolField(2, succeeded);
  writeHeader(header);
}

function writeEvent(event: etcd.Init<etcd.WatchEvent>): void {
  writeKeyValue(3, event.prevKv);
  writeKeyValue(2, event.kv);
  to.writeBoolField(1, event.type === 'DELETE');
}

function writeEvents(events: List<etcd.WatchEvent> = []): void {
  for (let i = events.length - 1; i >= 0; i--) writeNested(11, writeEvent, events[i]);
}

function writeWatch(response: etcd.Init<etcd.WatchResponse>): void {
  writeEvents(response.events);
  writeWatchHead(response);
}

function writeWatchHead(response: etcd.Init<etcd.WatchResponse>): void {
  to.writeBoolField(7, response.fragment);
  if (response.cancelReason) to.writeBytesField(6, utf8(response.cancelReason));
  to.writeNumberField(5, response.compactRevision);
  to.writeBoolField(4, response.canceled);
  to.writeBoolField(3, response.created);
  to.writeBigintField(2, response.watchId);
  writeHeader(response.header);
}

/** The events of the last watch response. The next watcher usually receives the same ones. */
let lastEvents: readonly etcd.Init<etcd.WatchEvent>[] = [];
let lastEventBytes: Uint8Array = noBytes;
const cachedEventBytesMax = 1024 * 1024;

function encodeEvents(events: List<etcd.WatchEvent> = []): Uint8Array {
  if (areSameEvents(events, lastEvents)) return lastEventBytes;
  to.begin(watchBytesMax({ events }));
  writeEvents(events);
  const bytes = to.end(0);
  if (bytes.length <= cachedEventBytesMax) [lastEvents, lastEventBytes] = [events.slice(), bytes];
  return bytes;
}

/** Encodes a watch response in two parts. Consecutive responses with the same events share the second. */
export function encodeWatchParts(response: etcd.Init<etcd.WatchResponse>): Uint8Array[] {
  const events = encodeEvents(response.events);
  to.begin(overheadBytesMax + 3 * (response.cancelReason?.length ?? 0));
  writeWatchHead(response);
  return [to.end(0), events];
}

type Encoder = (message: never, headroom: number) => Uint8Array;

const encoder = <T>(
  type: MessageType<T>,
  write: (message: etcd.Init<T>) => void,
  bytesMax: (message: etcd.Init<T>) => number,
): [MessageType, Encoder] => [
  type,
  (message, headroom) => {
    to.begin(headroom + overheadBytesMax + bytesMax(message));
    write(message);
    return to.end(headroom);
  },
];

export const hotEncoders: ReadonlyMap<MessageType, Encoder> = new Map([
  encoder(messages.rangeResponse, writeRange, ({ kvs }) => keyValuesBytesMax(kvs)),
  encoder(
    messages.rangeStreamResponse,
    ({ rangeResponse }) => writeNested(1, writeRange, rangeResponse),
    ({ rangeResponse }) => overheadBytesMax + keyValuesBytesMax(rangeResponse?.kvs),
  ),
  encoder(messages.putResponse, writePut, ({ prevKv }) => keyValueBytesMax(prevKv)),
  encoder(messages.deleteRangeResponse, writeDeleteRange, (r) => keyValuesBytesMax(r.prevKvs)),
  encoder(messages.txnResponse, writeTxn, txnBytesMax),
  encoder(messages.watchResponse, writeWatch, watchBytesMax),
]);
