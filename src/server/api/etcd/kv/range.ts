// Runs a range for a call, with its permissions. A failure ends the call.
import { limits } from '../../../../base/index.ts';
import {
  checkEtcdRevision,
  type EtcdRange,
  type EtcdRangeResult,
  type EtcdState,
  readEtcdKey,
  type Scan,
  scanEtcdRange,
} from '../../../../core/tree/index.ts';
import { etcdErrors, type Init, type RangeResponse } from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { responseTooLargeError } from '../errors.ts';
import type { SizedResult } from './long-read-limiter.ts';
import { scanKeysBytes, toRangeResponse } from './responses.ts';

type RangeCall = EtcdCall<Init<RangeResponse>>;

/** A get of a larger value runs in the scheduler, so that many of them cannot hold the event loop. */
const immediateValueBytesMax = 4096;

export function executeRange(
  context: ServiceContext,
  call: RangeCall,
  range: EtcdRange,
  isSerializable: boolean,
): void {
  if (range.key === '') call.fail(etcdErrors.emptyKey);
  else if (isSerializable) readRange(context, call, range);
  else call.afterReadBarrier(() => readRange(context, call, range));
}

function readRange(context: ServiceContext, call: RangeCall, range: EtcdRange): void {
  if (!call.mayRead(range.key, range.rangeEnd)) return call.fail(call.permissionError);
  const etcd = context.etcdState();
  if (etcd.importId !== 0) return call.reject('importing');
  const reason = checkEtcdRevision(etcd, range.revision);
  if (reason !== null) return call.reject(reason);
  const { revision } = etcd;
  const single = readEtcdKey(etcd, range);
  if (single !== null && (single.kvs[0]?.valueLength ?? 0) <= immediateValueBytesMax) {
    return call.respond(toRangeResponse(context.header(revision), single));
  }
  context.longReadLimiter.run(
    call,
    () => scanRange(etcd, range),
    ({ result, bytes }) => {
      if (bytes > limits.etcdResponseBytesMax) call.fail(responseTooLargeError);
      else call.respond(toRangeResponse(context.header(revision), result));
    },
  );
}

function* scanRange(etcd: EtcdState, range: EtcdRange): Scan<SizedResult<EtcdRangeResult>> {
  const result = yield* scanEtcdRange(etcd, range);
  return { result, bytes: result.kvs.length <= 1 ? 0 : yield* scanKeysBytes(result.kvs) };
}
