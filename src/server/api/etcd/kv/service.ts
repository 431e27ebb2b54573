import { checkEtcdTxn, type EtcdTxn } from '../../../../core/tree/index.ts';
import {
  etcdErrors,
  type Init,
  methods,
  type PutResponse,
  type RangeRequest,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall, MethodHandler } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';
import { findLease } from '../lease/lookup.ts';
import { executeRange, executeRangeStream } from './range.ts';
import { isSerializable, toDeleteRange, toPut, toSingleTxn, toTxn } from './requests.ts';
import { toDeleteRangeResponse, toPutResponse, toTxnResponse } from './responses.ts';
import { proposeTxn, TxnExecution } from './txn.ts';

/** The KV service. */
export const kvService: ServiceFactory = (context) =>
  createHandlers(context).map((handler) => restrictOnLearner(context, handler));

/** As in etcd, a learner serves only serializable ranges, and clients then try another endpoint. */
function restrictOnLearner({ ownMember }: ServiceContext, handler: MethodHandler): MethodHandler {
  if (handler.kind !== 'unary') return handler;
  const isLocalRead = (request: unknown): boolean =>
    handler.method.request === methods.range.request && (request as RangeRequest).serializable;
  return {
    ...handler,
    handle: (call, request) => {
      if (ownMember.isAddedLearner && !isLocalRead(request))
        call.fail(etcdErrors.notSupportedForLearner);
      else handler.handle(call, request);
    },
  };
}

const createHandlers: ServiceFactory = (context) => [
  unary(methods.range, (call, request) => executeRange(context, call, request)),

  unary(methods.rangeStream, (call, request) => executeRangeStream(context, call, request)),

  unary(methods.put, (call, request) => {
    const txn = toSingleTxn(toPut(request));
    const { ignoreValue, lease, prevKv } = request;
    if (!ignoreValue || lease === 0n || checkEtcdTxn(txn, call.requestLimits) !== null)
      return put(context, call, txn, prevKv);
    // If both the lease and the key are missing, etcd's Put reports the lease, and its Txn the key.
    call.afterReadBarrier(() => {
      if (findLease(context, call, lease) === null) call.fail(etcdErrors.leaseNotFound);
      else put(context, call, txn, prevKv);
    });
  }),

  unary(methods.deleteRange, (call, request) => {
    const txn = toSingleTxn(toDeleteRange(request));
    new TxnExecution(context, call, txn, toDeleteRangeResponse).start();
  }),

  unary(methods.txn, (call, request) =>
    new TxnExecution(context, call, toTxn(request), toTxnResponse).start(isSerializable(request)),
  ),

  // `physical` makes no difference, because a compaction is complete once it is applied.
  unary(methods.compact, (call, { revision }) =>
    call.propose({ kind: 'compact', revision }, (_, latest) =>
      call.respond({ header: context.header(latest) }),
    ),
  ),
];

function put(
  context: ServiceContext,
  call: EtcdCall<Init<PutResponse>>,
  txn: EtcdTxn,
  prevKv: boolean,
): void {
  if (prevKv) return new TxnExecution(context, call, txn, toPutResponse).start();
  proposeTxn(call, txn, (_, revision) => call.respond({ header: context.header(revision) }));
}
