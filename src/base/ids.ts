import { AssertionError, assert } from './assert.ts';

/** Position of an entry in the replicated log. The first entry is 1; 0 is "before the log". */
export type LogIndex = Brand<number, 'LogIndex'>;
/** A Raft term. Increases with each election; 0 is "before any election". */
export type Term = Brand<number, 'Term'>;
/** Identifies a state of the tree. It counts the applied operations, and jumps in a new epoch. */
export type Revision = Brand<number, 'Revision'>;
/**
 * The milliseconds for which this cluster has had a leader. Stored in log entries, and never
 * decreases.
 */
export type ClusterTime = Brand<number, 'ClusterTime'>;
/** Counts a node's starts, beginning at 1. Incremented and persisted on each start. */
export type BootNumber = Brand<number, 'BootNumber'>;
/**
 * A node's permanent id: 80 random bits as 16 base32 characters. Never reused, even after removal.
 */
export type NodeId = Brand<string, 'NodeId'>;
/** A cluster's permanent id: 80 random bits as 16 base32 characters. */
export type ClusterId = Brand<string, 'ClusterId'>;
/** A lease: the log index of the entry that granted it, or an expiry (`expiry.ts`). 0 is "no lease". */
export type LeaseId = Brand<number, 'LeaseId'>;
/** A session: the log index of the entry that opened it. 0 is "no session". */
export type SessionId = Brand<number, 'SessionId'>;

/**
 * Identifies one epoch of a cluster. A restore, or a forced recovery from a lost quorum, starts a
 * new epoch. Two lineages are equal only if all fields match.
 */
export type Lineage = {
  readonly clusterId: ClusterId;
  /** Starts at 1 and increases with each restore or forced recovery. */
  readonly epoch: number;
  /** Distinguishes two concurrent recoveries. Empty in epoch 1. */
  readonly epochId: string;
};

function checkWholeNumber(n: number, what: string): number {
  // Avoid `assert`, which would build the message on every call on this hot path.
  if (Number.isSafeInteger(n) && n >= 0) return n;
  throw new AssertionError(`a ${what} must be a non-negative safe integer, not ${n}`);
}
export const logIndex = (n: number): LogIndex => checkWholeNumber(n, 'log index') as LogIndex;
export const term = (n: number): Term => checkWholeNumber(n, 'term') as Term;
export const revision = (n: number): Revision => checkWholeNumber(n, 'revision') as Revision;
export const clusterTime = (n: number): ClusterTime =>
  checkWholeNumber(n, 'cluster time') as ClusterTime;
export const bootNumber = (n: number): BootNumber =>
  checkWholeNumber(n, 'boot number') as BootNumber;
export const leaseId = (n: number): LeaseId => checkWholeNumber(n, 'lease id') as LeaseId;
export const sessionId = (n: number): SessionId => checkWholeNumber(n, 'session id') as SessionId;

const idPattern = /^[A-Z2-7]{16}$/;

/** Returns `text` as a node id, or `null` unless it is 16 characters of A-Z2-7. */
export const parseNodeId = (text: string): NodeId | null =>
  idPattern.test(text) ? (text as NodeId) : null;
/** Like `parseNodeId`, but asserts that the id is valid. */
export function nodeId(text: string): NodeId {
  assert(idPattern.test(text), `a node id must be 16 characters of A-Z2-7, not "${text}"`);
  return text as NodeId;
}
/** Returns `text` as a cluster id, or `null` unless it is 16 characters of A-Z2-7. */
export const parseClusterId = (text: string): ClusterId | null =>
  idPattern.test(text) ? (text as ClusterId) : null;
export function clusterId(text: string): ClusterId {
  assert(idPattern.test(text), `a cluster id must be 16 characters of A-Z2-7, not "${text}"`);
  return text as ClusterId;
}

export const nextIndex = (i: LogIndex): LogIndex => (i + 1) as LogIndex;
export const previousIndex = (i: LogIndex): LogIndex => logIndex(i - 1);
export const nextRevision = (r: Revision): Revision => (r + 1) as Revision;
export const noIndex = 0 as LogIndex;
/** Greater than every real index. Used when only the term of a position is known. */
export const anyIndex = Number.MAX_SAFE_INTEGER as LogIndex;
export const noTerm = 0 as Term;
export const noRevision = 0 as Revision;
export const noTime = 0 as ClusterTime;
export const noLease = 0 as LeaseId;
export const noSession = 0 as SessionId;
/**
 * The session window size that marks a lease as granted for just one file. No requests are ever
 * sent in such a session.
 */
export const fileLeaseWindow = 1;

/** Formats an epoch for display, with its id if it has one. */
export const formatEpoch = ({ epoch, epochId }: Pick<Lineage, 'epoch' | 'epochId'>): string =>
  epochId === '' ? `${epoch}` : `${epoch} (${epochId})`;

export const sameLineage = (a: Lineage, b: Lineage): boolean =>
  a.clusterId === b.clusterId && a.epoch === b.epoch && a.epochId === b.epochId;

/**
 * A nominal subtype of `T`, with no runtime cost.
 *
 * The key is no unique symbol, because `doozer` and `doozer-client` would each declare their own.
 */
export type Brand<T, Name extends string> = T & { readonly '~brand': Name };
