// What the etcd clients of a run requested and received.
import type { WatchResponse } from '../../src/protocol/etcd/index.ts';

export type KeyRange = { readonly key: string; readonly rangeEnd: string };

export type Comparison = {
  readonly key: string;
  readonly target: 'modRevision' | 'createRevision' | 'version';
  readonly result: 'EQUAL' | 'GREATER';
  readonly operand: number;
};

export type Range = KeyRange & {
  readonly kind: 'range';
  readonly revision: number;
  readonly limit: number;
  readonly serializable: boolean;
};

/** Every value is unique within a run, so a write can be recognised in the log. */
export type Put = {
  readonly kind: 'put';
  readonly key: string;
  readonly value: string;
  readonly lease: bigint;
  readonly prevKv: boolean;
};

export type Txn = {
  readonly kind: 'txn';
  readonly compares: readonly Comparison[];
  readonly success: readonly KvRequest[];
  readonly failure: readonly KvRequest[];
};

export type KvRequest =
  Range | Put | (KeyRange & { readonly kind: 'deleteRange'; readonly prevKv: boolean }) | Txn;

export type EtcdRequest =
  | KvRequest
  | { readonly kind: 'compact'; readonly revision: number }
  | { readonly kind: 'leaseGrant'; readonly id: bigint; readonly ttl: number }
  | { readonly kind: 'leaseRevoke'; readonly id: bigint };

type Interval = { readonly client: string; readonly beganMs: number; endedMs: number };

export type RequestRecord = Interval & {
  readonly request: EtcdRequest;
  /** `failed` means that the node reported a transient error without an effect. */
  outcome: 'unknown' | 'failed' | 'answered';
  /** The response in the notation of `format.ts`, or the message of a rejection. */
  answer: string;
};

/** A response that states how long a lease lasts. `ttl` is `null` if the lease has ended. */
export type LeaseRecord = Interval & {
  readonly kind: 'grant' | 'keepAlive' | 'timeToLive';
  readonly id: bigint;
  readonly ttl: number | null;
};

/** One watch on one stream. A client that reconnects creates a new one. */
export type WatchRecord = KeyRange & {
  readonly client: string;
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly filters: readonly ('NOPUT' | 'NODELETE')[];
  /** Includes the progress responses for the whole stream, from `created` on. */
  readonly responses: { readonly atMs: number; readonly response: WatchResponse }[];
};

/** The start of the message with which the quota of a directory rejects a request. */
export const quotaRejection = 'etcdserver: directory quota exceeded';

export class EtcdRecords {
  readonly requests: RequestRecord[] = [];
  readonly leases: LeaseRecord[] = [];
  readonly watches: WatchRecord[] = [];
  /** The position of each watcher: the first revision that it has not passed, or 0 if unknown. */
  readonly watchCursors: { nextRevision: number }[] = [];
}

export const isInRange = (key: string, range: KeyRange): boolean =>
  range.rangeEnd === ''
    ? key === range.key
    : key >= range.key && (range.rangeEnd === '\0' || key < range.rangeEnd);
