// The reads and writes that locks and elections are made of.
import { noBytes } from '../../../../base/index.ts';
import {
  type EtcdKeyRange,
  EtcdKeyValue,
  type EtcdOperation,
  type EtcdState,
  type EtcdTxn,
  type EtcdVersion,
  type Scan,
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
  ...success: EtcdOperation[]
): EtcdTxn => ({
  kind: 'txn',
  compares: [{ kind, key, rangeEnd: '', relation: 'equal', operand }],
  success,
  failure: [],
});

const keysPerStep = 256;

/** Finds the oldest key of a queue or, given `before`, the newest that was created before that. */
export function* scanQueue(
  etcd: EtcdState,
  name: string,
  before?: number,
): Scan<EtcdKeyValue | null> {
  const { key, rangeEnd } = toQueueRange(name);
  const end = etcd.keys.rank(rangeEnd);
  const sign = before === undefined ? 1 : -1;
  let best = null as EtcdVersion | null;
  for (let at = etcd.keys.rank(key); at < end; at += keysPerStep) {
    for (const kv of etcd.keys.slice(at, Math.min(end, at + keysPerStep))) {
      if (before !== undefined && kv.createRevision >= before) continue;
      if (best === null || sign * (kv.createRevision - best.createRevision) < 0) best = kv;
    }
    if (at + keysPerStep < end) yield 8;
  }
  return best && new EtcdKeyValue(best);
}
