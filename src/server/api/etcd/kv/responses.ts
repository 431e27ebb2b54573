// Converts the results of the state machine to KV responses.
import { assert, unreachable } from '../../../../base/index.ts';
import type {
  EtcdKeyValue,
  EtcdRangeResult,
  EtcdResult,
  EtcdTxnResult,
  Scan,
} from '../../../../core/tree/index.ts';
import type {
  DeleteRangeResponse,
  Init,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../../../../protocol/etcd/index.ts';

/** The result of a read, and an upper bound on the size of its keys and values. */
export type SizedResult<T> = { readonly result: T; readonly bytes: number };

/** The most that a key's numbers and framing add to a response. */
const keyOverheadBytes = 48;
const keysPerStep = 1024;

export function toRangeResponse(
  header: ResponseHeader,
  { kvs, count, more }: EtcdRangeResult,
): Init<RangeResponse> {
  return { header, kvs, count, more };
}

export function toPutResponse(
  header: ResponseHeader,
  { results: [result] }: EtcdTxnResult,
): Init<PutResponse> {
  assert(result?.kind === 'put', 'a put has the result of a put');
  return { header, prevKv: result.previous };
}

export function toDeleteRangeResponse(
  header: ResponseHeader,
  { results: [result] }: EtcdTxnResult,
): Init<DeleteRangeResponse> {
  assert(result?.kind === 'deleteRange', 'a delete has the result of a delete');
  return { header, deleted: result.deletedCount, prevKvs: result.previous };
}

export function toTxnResponse(
  header: ResponseHeader,
  { succeeded, results }: EtcdTxnResult,
): Init<TxnResponse> {
  return { header, succeeded, responses: results.map(toResponseOp) };
}

function toResponseOp(result: EtcdResult): Init<ResponseOp> {
  // As in etcd, the headers inside a transaction have only a revision, and a nested one has none.
  if (result.kind === 'txn') {
    const { succeeded, results } = result;
    return { responseTxn: { header: {}, succeeded, responses: results.map(toResponseOp) } };
  }
  const header = { revision: result.revision };
  switch (result.kind) {
    case 'range':
      return { responseRange: { header, kvs: result.kvs, count: result.count, more: result.more } };
    case 'put':
      return { responsePut: { header, prevKv: result.previous } };
    case 'deleteRange':
      return {
        responseDeleteRange: { header, deleted: result.deletedCount, prevKvs: result.previous },
      };
    default:
      return unreachable(result);
  }
}

const measureKey = ({ key, valueLength }: EtcdKeyValue): number =>
  key.length + valueLength + keyOverheadBytes;

/** Returns an upper bound on the encoded size of the keys and values. */
export function* scanKeysBytes(kvs: readonly EtcdKeyValue[]): Scan<number> {
  let bytes = 0;
  let count = 0;
  for (const kv of kvs) {
    bytes += measureKey(kv);
    if (++count % keysPerStep === 0) yield 16;
  }
  return bytes;
}

export function* scanResultBytes({ results }: EtcdTxnResult): Scan<number> {
  let bytes = 0;
  for (const result of results) {
    if (result.kind === 'put') bytes += result.previous === null ? 0 : measureKey(result.previous);
    else if (result.kind === 'txn') bytes += yield* scanResultBytes(result);
    else bytes += yield* scanKeysBytes(result.kind === 'range' ? result.kvs : result.previous);
  }
  return bytes;
}
