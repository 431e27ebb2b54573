// A short notation for keys, events and responses. The checkers compare it, and print it on a failure.
import { decodeUtf8, unreachable } from '../../src/base/index.ts';
import type { KeyValue, ResponseOp, WatchEvent } from '../../src/protocol/etcd/index.ts';

export type ModelKey = Omit<KeyValue, 'value'> & { readonly value: string };

export function formatKey(kv: ModelKey | KeyValue | null): string {
  if (kv === null) return '-';
  const { key, value, createRevision, modRevision, version, lease } = kv;
  const text = typeof value === 'string' ? value : decodeUtf8(value);
  return `${key}=${text.trimEnd()}(c${createRevision} m${modRevision} v${version} l${lease})`;
}

const formatKeys = (kvs: readonly (ModelKey | KeyValue)[]): string => kvs.map(formatKey).join(' ');

export const formatEvent = (
  type: WatchEvent['type'],
  kv: ModelKey | KeyValue | null,
  previous: ModelKey | KeyValue | null,
): string => `${type} ${formatKey(kv)} was ${formatKey(previous)}`;

export const formatRange = (
  revision: number,
  kvs: readonly (ModelKey | KeyValue)[],
  count: number,
  more: boolean,
): string => `range@${revision} [${formatKeys(kvs)}] of ${count}${more ? ' more' : ''}`;

export const formatPut = (revision: number, previous: ModelKey | KeyValue | null): string =>
  `put@${revision} was ${formatKey(previous)}`;

export const formatDelete = (
  revision: number,
  deleted: number,
  previous: readonly (ModelKey | KeyValue)[],
): string => `delete@${revision} ${deleted} [${formatKeys(previous)}]`;

export const formatTxn = (revision: number, succeeded: boolean, parts: readonly string[]): string =>
  `txn@${revision} ${succeeded} {${parts.join('; ')}}`;

export const formatDone = (revision: number): string => `done@${revision}`;

export function formatResponse(op: Partial<ResponseOp>): string {
  const { responseRange: range, responsePut: put, responseDeleteRange: del, responseTxn: txn } = op;
  const revision = (range ?? put ?? del ?? txn)?.header?.revision ?? 0;
  if (range) return formatRange(revision, range.kvs, range.count, range.more);
  if (put) return formatPut(revision, put.prevKv);
  if (del) return formatDelete(revision, del.deleted, del.prevKvs);
  if (txn) return formatTxn(revision, txn.succeeded, txn.responses.map(formatResponse));
  return unreachable(op as never);
}

export const formatRecord = (record: object): string =>
  JSON.stringify(record, (_, value: unknown) => {
    if (typeof value === 'string') return value.trimEnd();
    return typeof value === 'bigint' ? `${value}` : value;
  });
