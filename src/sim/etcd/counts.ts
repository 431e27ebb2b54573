import { createTally } from '../tally.ts';

/**
 * The minimum number of each situation per thousand runs with etcd clients. The coverage report
 * prints these names with the prefix `etcd.`.
 */
export const etcdFloors = {
  reads: 1,
  pastReads: 1,
  staleReads: 1,
  writes: 1,
  ifTrue: 1,
  ifFalse: 1,
  compactedRequests: 1,
  /** Requests with an unknown outcome that took effect. */
  unknownApplied: 1,
  /** Requests that were reported as having no effect. */
  failed: 1,
  compactions: 1,
  automaticCompactions: 1,
  events: 1,
  progress: 1,
  watchesCompacted: 1,
  /** Watches that received events of exactly the compacted revision. */
  watchesAtCompaction: 1,
  renewals: 1,
  leasesExpired: 1,
  leasesReportedGone: 1,
  replicaConnections: 1,
} as const;

export type EtcdCounts = Record<keyof typeof etcdFloors, number>;

export const createEtcdCounts = (): EtcdCounts =>
  createTally(Object.keys(etcdFloors) as (keyof EtcdCounts)[]);
