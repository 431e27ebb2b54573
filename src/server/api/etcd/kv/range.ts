// Runs a range for a call, with its permissions. A failure ends the call.
import { limits } from '../../../../base/index.ts';
import {
  checkEtcdRevision,
  type EtcdRange,
  type EtcdRangeResult,
  type EtcdState,
  isEtcdLoading,
  readEtcdKey,
  scanEtcdRange,
  type ValueScan,
} from '../../../../core/tree/index.ts';
import {
  etcdErrors,
  type Init,
  type RangeRequest,
  type RangeResponse,
  type RangeStreamResponse,
  splitRange,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { responseTooLargeError } from '../errors.ts';
import { toRange } from './requests.ts';
import { type SizedResult, scanKeysBytes, toRangeResponse } from './responses.ts';
import { estimateRange } from './result-memory.ts';

type RangeCall = EtcdCall<never>;
/** `bytes` is an upper bound on the size of the keys and values, or 0 for a single key. */
type Respond = (response: Init<RangeResponse>, bytes: number) => void;

export function executeRange(
  context: ServiceContext,
  call: EtcdCall<Init<RangeResponse>>,
  request: RangeRequest,
): void {
  startRange(context, call, request, (response, bytes) => {
    if (bytes > limits.etcdResponseBytesMax) call.fail(responseTooLargeError);
    else call.respond(response);
  });
}

/** Values are loaded and encoded only as the client reads them, so the result may have any size. */
export function executeRangeStream(
  context: ServiceContext,
  call: EtcdCall<Init<RangeStreamResponse>>,
  request: RangeRequest,
): void {
  startRange(context, call, request, (rangeResponse) => {
    call.send({ rangeResponse }, splitRange(rangeResponse));
    call.finish();
  });
}

function startRange(
  context: ServiceContext,
  call: RangeCall,
  request: RangeRequest,
  respond: Respond,
): void {
  const range = toRange(request);
  if (range.key === '') call.fail(etcdErrors.emptyKey);
  else if (request.serializable) admitRange(context, call, range, respond);
  else call.afterReadBarrier(() => admitRange(context, call, range, respond));
}

/** A read that has to wait takes the state only afterwards, so that it retains no old one. */
function admitRange(
  context: ServiceContext,
  call: RangeCall,
  range: EtcdRange,
  respond: Respond,
): void {
  if (range.rangeEnd === '') return readRange(context, call, range, respond);
  call.reserveResult(estimateRange(context.etcdState(), range), () =>
    readRange(context, call, range, respond),
  );
}

function readRange(
  context: ServiceContext,
  call: RangeCall,
  range: EtcdRange,
  respond: Respond,
): void {
  if (!call.mayRead(range.key, range.rangeEnd)) return call.fail(call.permissionError);
  const etcd = context.etcdState();
  if (isEtcdLoading(context.node.view())) return call.reject('importing');
  const reason = checkEtcdRevision(etcd, range.revision);
  if (reason !== null) return call.reject(reason);
  const { revision } = etcd;
  const single = readEtcdKey(etcd, range);
  if (single !== null) return respond(toRangeResponse(context.header(revision), single), 0);
  call.runScanInSlices(scanRange(etcd, range), ({ result, bytes }) =>
    respond(toRangeResponse(context.header(revision), result), bytes),
  );
}

function* scanRange(etcd: EtcdState, range: EtcdRange): ValueScan<SizedResult<EtcdRangeResult>> {
  const result = yield* scanEtcdRange(etcd, range);
  return { result, bytes: result.kvs.length <= 1 ? 0 : yield* scanKeysBytes(result.kvs) };
}
