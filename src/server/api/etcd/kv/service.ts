import { assert } from '../../../../base/index.ts';
import { checkEtcdTxn, type EtcdTxn } from '../../../../core/tree/index.ts';
import {
  etcdErrors,
  type Init,
  methods,
  type PutResponse,
} from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import { proposeAction } from '../commands.ts';
import type { ServiceContext } from '../context.ts';
import { type Service, unary } from '../handler.ts';
import { findLease } from '../lease/lookup.ts';
import { executeRange, executeTxn, proposeTxn } from './execute.ts';
import { isSerializable, toDeleteRange, toPut, toRange, toSingleTxn, toTxn } from './requests.ts';
import { toResponseOp } from './responses.ts';

/** The KV service. */
export const kvService: Service = (context) => [
  unary(methods.range, (call, request) =>
    executeRange(context, call, toRange(request), request.serializable, (result, revision) => {
      const { kvs, count, more } = result;
      call.respond({ header: context.header(revision), kvs, count, more });
    }),
  ),

  unary(methods.put, (call, request) => {
    const txn = toSingleTxn(toPut(request));
    const { ignoreValue, lease, prevKv } = request;
    if (!ignoreValue || lease === 0n || checkEtcdTxn(txn) !== null)
      return put(context, call, txn, prevKv);
    // If both the lease and the key are missing, etcd's Put reports the lease, and its Txn the key.
    call.read(() => {
      if (findLease(context, call, lease) === null) call.fail(etcdErrors.leaseNotFound);
      else put(context, call, txn, prevKv);
    });
  }),

  unary(methods.deleteRange, (call, request) =>
    executeTxn(
      context,
      call,
      toSingleTxn(toDeleteRange(request)),
      ({ results: [result] }, revision) => {
        assert(result?.kind === 'deleteRange', 'a delete has the result of a delete');
        const { deleted, previous: prevKvs } = result;
        call.respond({ header: context.header(revision), deleted, prevKvs });
      },
    ),
  ),

  unary(methods.txn, (call, request) =>
    executeTxn(
      context,
      call,
      toTxn(request),
      ({ succeeded, results }, revision) => {
        const responses = results.map(toResponseOp);
        call.respond({ header: context.header(revision), succeeded, responses });
      },
      isSerializable(request),
    ),
  ),

  // `physical` makes no difference, because a compaction is complete once it is applied.
  unary(methods.compact, (call, { revision }) =>
    proposeAction(context, call, { kind: 'compact', revision }, (_, latest) =>
      call.respond({ header: context.header(latest) }),
    ),
  ),
];

function put(
  context: ServiceContext,
  call: Call<Init<PutResponse>>,
  txn: EtcdTxn,
  prevKv: boolean,
): void {
  if (!prevKv) {
    return proposeTxn(context, call, txn, (_, revision) =>
      call.respond({ header: context.header(revision) }),
    );
  }
  executeTxn(context, call, txn, ({ results: [result] }, revision) => {
    assert(result?.kind === 'put', 'a put has the result of a put');
    call.respond({ header: context.header(revision), prevKv: result.previous });
  });
}
