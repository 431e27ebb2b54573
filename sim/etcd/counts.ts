import { createTally } from '../tally.ts';

/** These occur only in the runs that change members through the etcd API. */
export const memberCoverageMinimums = {
  reservations: 500,
  reservationsTaken: 200,
  learnersPromoted: 50,
  membersRemoved: 100,
} as const;

/**
 * The minimum number of each situation per thousand runs with etcd clients. The coverage report
 * prints these names with the prefix `etcd.`.
 */
export const etcdCoverageMinimums = {
  reads: 3000,
  pastReads: 1000,
  staleReads: 100,
  writes: 8000,
  ifTrue: 1500,
  ifFalse: 2000,
  compactedRequests: 600,
  quotaRefusals: 500,
  /** Requests with an unknown outcome that took effect. */
  unknownApplied: 2000,
  /** Requests that were reported as having no effect. */
  failed: 2000,
  /** Calls that the client repeated because the node's deadline passed before its own timer fired. */
  repeatedAtDeadline: 600,
  /** Calls that the node reported as unknown while the client's timer was late. */
  unknownAtDeadline: 600,
  compactions: 500,
  automaticCompactions: 1000,
  events: 15_000,
  progress: 20_000,
  watchesCompacted: 500,
  /** Watches that received events of exactly the compacted revision. */
  watchesAtCompaction: 150,
  renewals: 1500,
  leasesExpired: 1000,
  leasesReportedGone: 250,
  replicaConnections: 1000,
  ...memberCoverageMinimums,
} as const;

export type EtcdCounts = Record<keyof typeof etcdCoverageMinimums, number>;

export const createEtcdCounts = (): EtcdCounts =>
  createTally(Object.keys(etcdCoverageMinimums) as (keyof EtcdCounts)[]);
