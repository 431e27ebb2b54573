// The results of etcd reads and transactions.
import type { EtcdKeyValue } from './key-value.ts';

export type EtcdRangeResult = {
  readonly kvs: readonly EtcdKeyValue[];
  /** The number of keys in the range, before the limit and the revision filters. */
  readonly count: number;
  readonly more: boolean;
};

export type EtcdTxnResult = {
  readonly kind: 'txn';
  readonly succeeded: boolean;
  readonly results: readonly EtcdResult[];
};

/**
 * The result of one operation. `revision` belongs in its response header, and `previous` is filled
 * in only if the operation has `prevKv`.
 */
export type EtcdResult =
  | (EtcdRangeResult & { readonly kind: 'range'; readonly revision: number })
  | { readonly kind: 'put'; readonly revision: number; readonly previous: EtcdKeyValue | null }
  | {
      readonly kind: 'deleteRange';
      readonly revision: number;
      readonly deletedCount: number;
      readonly previous: readonly EtcdKeyValue[];
    }
  | EtcdTxnResult;
