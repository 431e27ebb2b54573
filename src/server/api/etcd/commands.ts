import { assert, limits } from '../../../base/index.ts';
import {
  type EtcdAction,
  type EtcdOutcome,
  type EtcdReason,
  etcdLimitReasons,
} from '../../../core/tree/index.ts';
import { type EtcdError, etcdErrors } from '../../../protocol/etcd/index.ts';
import type { Call } from './call.ts';
import type { ServiceContext } from './context.ts';
import { importingError, notEnabledError } from './errors.ts';

const errorsByReason: { readonly [Reason in EtcdReason]?: EtcdError } = {
  emptyKey: etcdErrors.emptyKey,
  keyNotFound: etcdErrors.keyNotFound,
  valueProvided: etcdErrors.valueProvided,
  leaseProvided: etcdErrors.leaseProvided,
  tooManyOperations: etcdErrors.tooManyOperations,
  duplicateKey: etcdErrors.duplicateKey,
  compacted: etcdErrors.compacted,
  futureRevision: etcdErrors.futureRevision,
  leaseNotFound: etcdErrors.leaseNotFound,
  leaseExists: etcdErrors.leaseExists,
  leaseTtlTooLarge: etcdErrors.leaseTtlTooLarge,
  tooManyLeases: etcdErrors.tooManyRequests,
  notEnabled: notEnabledError,
  importing: importingError,
};

const limitDescriptions: Record<(typeof etcdLimitReasons)[number], string> = {
  requestTooLarge: `a request may have ${limits.etcdRequestBytesMax} bytes of keys and values, and rewrite ${limits.etcdReusedBytesMax} bytes with ignore_value`,
  keyTooLong: `the path of a key may have ${limits.pathBytesMax} bytes`,
  tooManyNestedOperations: `a transaction may have ${limits.etcdTxnItemsMax} compares and operations at all levels`,
  compareTooLarge: `the compares of a transaction may examine ${limits.etcdCompareWorkMax} keys`,
  tooManyDeletes: `a request may delete ${limits.etcdDeleteKeysMax} keys with a total length of ${limits.etcdDeleteKeyBytesMax} bytes`,
  tooManyReadKeys: `the ranges of a transaction may return ${limits.etcdTxnReadKeysMax} keys besides those of its largest range`,
  tooManyLeaseKeys: `a lease may have ${limits.etcdDeleteKeysMax} keys, or fewer if they are long`,
};

/** Fails a call whose request the state machine has rejected or would reject. */
export function reject(context: ServiceContext, call: Call<never>, reason: EtcdReason): void {
  const error = errorsByReason[reason];
  if (error !== undefined) return call.fail(error);
  const limit = etcdLimitReasons.find((each) => each === reason);
  assert(limit !== undefined, `a client's request cannot be rejected as ${reason}`);
  context.logLimit(call, limitDescriptions[limit]);
  call.fail(etcdErrors.requestTooLarge);
}

/** Proposes `action` and passes on its outcome with the resulting revision. A rejection fails the call. */
export function proposeAction(
  context: ServiceContext,
  call: Call<never>,
  action: EtcdAction,
  applied: (outcome: EtcdOutcome, revision: number) => void,
): void {
  call.propose({ kind: 'etcd', action }, (reply) => {
    assert(reply.kind === 'etcd', 'an etcd command has an etcd reply');
    const { outcome } = reply;
    if (outcome.kind === 'rejected') reject(context, call, outcome.reason);
    else applied(outcome, reply.etcdRevision);
  });
}
