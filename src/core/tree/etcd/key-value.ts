import { noBytes } from '../../../base/index.ts';
import type { EtcdFile, EtcdVersion } from './version.ts';

/** A version with the fields of etcd's `KeyValue`, for a response. It reads its value on demand. */
export class EtcdKeyValue {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  /** `null` for a tombstone, or if the response has no values. */
  file: EtcdFile | null;

  constructor(kv: EtcdVersion, hasValue = true) {
    this.key = kv.key;
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
    this.version = kv.version;
    this.lease = kv.etcdLease;
    this.file = hasValue ? kv.file : null;
  }

  /** Creates a new view or copy on each access. */
  get value(): Uint8Array {
    return this.file?.body ?? noBytes;
  }

  get valueLength(): number {
    return this.file?.length ?? 0;
  }
}
