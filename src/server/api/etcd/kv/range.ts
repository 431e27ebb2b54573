// Runs a range for a call, with its permissions. A failure ends the call.
import { limits } from '../../../../base/index.ts';
import {
  checkEtcdRevision,
  type EtcdRange,
  type EtcdRangeResult,
  type EtcdState,
  readEtcdKey,
  scanEtcdRange,
  type ValueScan,
} from '../../../../core/tree/index.ts';
import { etcdErrors, type Init, type RangeResponse } from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { responseTooLargeError } from '../errors.ts';
import { type SizedResult, scanKeysBytes, toRangeResponse } from './responses.ts';
import { estimateRange } from './result-memory.ts';

type RangeCall = EtcdCall<Init<RangeResponse>>;

export function executeRange(
  context: ServiceContext,
  call: RangeCall,
  range: EtcdRange,
  isSerializable: boolean,
): void {
  if (range.key === '') call.fail(etcdErrors.emptyKey);
  else if (isSerializable) admitRange(context, call, range);
  else call.afterReadBarrier(() => admitRange(context, call, range));
}

/** A read that has to wait takes the state only afterwards, so that it retains no old one. */
function admitRange(context: ServiceContext, call: RangeCall, range: EtcdRange): void {
  if (range.rangeEnd === '' && range.revision <= 0) return readRange(context, call, range);
  call.reserveResult(estimateRange(context.etcdState(), range), () =>
    readRange(context, call, range),
  );
}

function readRange(context: ServiceContext, call: RangeCall, range: EtcdRange): void {
  if (!call.mayRead(range.key, range.rangeEnd)) return call.fail(call.permissionError);
  const etcd = context.etcdState();
  if (etcd.importId !== 0) return call.reject('importing');
  const reason = checkEtcdRevision(etcd, range.revision);
  if (reason !== null) return call.reject(reason);
  const { revision } = etcd;
  const single = readEtcdKey(etcd, range);
  if (single !== null) return call.respond(toRangeResponse(context.header(revision), single));
  call.runScanInSlices(scanRange(etcd, range), ({ result, bytes }) => {
    if (bytes > limits.etcdResponseBytesMax) call.fail(responseTooLargeError);
    else call.respond(toRangeResponse(context.header(revision), result));
  });
}

function* scanRange(etcd: EtcdState, range: EtcdRange): ValueScan<SizedResult<EtcdRangeResult>> {
  const result = yield* scanEtcdRange(etcd, range);
  return { result, bytes: result.kvs.length <= 1 ? 0 : yield* scanKeysBytes(result.kvs) };
}
