// The reads and writes that locks and elections are made of.
import { noBytes } from '../../../../base/index.ts';
import {
  type EtcdKeyRange,
  type EtcdKeyValue,
  type EtcdOperation,
  type EtcdState,
  type EtcdTxn,
  type Scan,
  scanEtcdRange,
} from '../../../../core/tree/index.ts';

/** Returns the range of the keys that compete for `name`. */
export const toQueueRange = (name: string): EtcdKeyRange => ({
  key: `${name}/`,
  rangeEnd: `${name}0`,
});

export const put = (key: string, lease: bigint, value: Uint8Array = noBytes): EtcdOperation => ({
  kind: 'put',
  key,
  value,
  lease,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
});

export const remove = (key: string): EtcdOperation => ({
  kind: 'deleteRange',
  key,
  rangeEnd: '',
  prevKv: false,
});

/** Returns a transaction that depends on the create or mod revision of `key`. */
export const ifRevision = (
  kind: 'create' | 'mod',
  key: string,
  operand: number,
  success: EtcdOperation,
  failure?: EtcdOperation,
): EtcdTxn => ({
  kind: 'txn',
  compares: [{ kind, key, rangeEnd: '', relation: 'equal', operand }],
  success: [success],
  failure: failure === undefined ? [] : [failure],
});

/** Finds the oldest key of a queue or, given `before`, the newest that was created before that. */
export function* scanQueue(
  etcd: EtcdState,
  name: string,
  before?: number,
): Scan<EtcdKeyValue | null> {
  // A maximum of 0 would mean no maximum. Only an imported key can be that old.
  if (before !== undefined && before <= 1) return null;
  const { kvs } = yield* scanEtcdRange(etcd, {
    ...toQueueRange(name),
    limit: 1,
    revision: 0,
    sortOrder: before === undefined ? 'ascend' : 'descend',
    sortTarget: 'create',
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: before === undefined ? 0 : before - 1,
  });
  return kvs[0] ?? null;
}
