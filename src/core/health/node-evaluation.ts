import { type Advice, getAdvice, limits, type ServerProgram } from '../../base/index.ts';
import type { Alarm } from './alarms.ts';

/** The input to the evaluation of one node, which may be a member or a replica. */
export type NodeFacts = {
  readonly program?: ServerProgram | undefined;
  readonly life: 'joining' | 'ready' | 'draining' | 'stopped';
  readonly isDiverged: boolean;
  readonly isSuperseded: boolean;
  readonly hasLeader: boolean;
  /** True while a new or restored cluster has too few voters to accept writes. */
  readonly isAwaitingSeeds: boolean;
  /** True while the user's files in reserved directories keep the behaviour version from rising. */
  readonly hasReservedFiles: boolean;
  /** How stale the node's state may be, or `null` if the node cannot tell. */
  readonly stalenessMs: number | null;
  /** How long the current log write has taken, or 0 if there is none. */
  readonly diskWaitMs: number;
  /** The staleness or disk wait at which the node no longer serves. */
  readonly unresponsiveMs: number;
  readonly isCertificateExpired: boolean;
  readonly isImporting: boolean;
  readonly isEtcdMirror: boolean;
  /** True if the etcd port does not admit calls yet. */
  readonly isEtcdStarting: boolean;
  readonly isRepairingValues: boolean;
  readonly hasLostValues: boolean;
  readonly isDiskFull: boolean;
  readonly isQuotaFull: boolean;
  readonly isDiskQuotaFull: boolean;
};

/**
 * The part of a node's service that an obstacle takes away:
 *
 * - `all`: every request.
 * - `cluster`: requests that need the cluster. The node can still serve its own past state.
 * - `freshness`: as `cluster`, but normally so brief that requests wait instead of failing.
 * - `new-clients`: new connections. Existing ones are still served.
 * - `etcd`: every call of the etcd API.
 * - `etcd-writes`: etcd's writes and keep-alives. This is intended, so it raises no alarm.
 * - `some-values`: requests for the values that are damaged.
 * - `new-data`: writes that add data. The node stays ready, so that deletes can reach it.
 */
export type BlockedScope =
  | 'all'
  | 'cluster'
  | 'freshness'
  | 'new-clients'
  | 'etcd'
  | 'etcd-writes'
  | 'some-values'
  | 'new-data';

/** A reason why a node cannot serve. Where an alarm reports the same state, the names are equal. */
export type Obstacle = Alarm & { readonly blocks: BlockedScope };

type ObstacleRule = Omit<Obstacle, 'next'> & {
  readonly applies: (facts: NodeFacts) => boolean;
  readonly next: (advice: Advice) => string;
};

const checkLog = ({ showLog }: Advice): string => `check the node's log: ${showLog}`;
const freeQuota = ({ deleteData }: Advice): string =>
  `${deleteData}; or raise the quota (docs/operations/memory.md)`;
const staleSeconds = limits.memberUnresponsiveMs / 1000;

/** Causes come before their symptoms, because probes report only the first condition that holds. */
export const conditions: readonly ObstacleRule[] = [
  {
    name: 'stopped',
    blocks: 'all',
    applies: ({ life }) => life === 'stopped',
    cause: 'this node has stopped',
    next: checkLog,
  },
  {
    name: 'draining',
    blocks: 'new-clients',
    applies: ({ life }) => life === 'draining',
    cause: 'this node is shutting down',
    next: () => 'use another node',
  },
  {
    name: 'joining',
    blocks: 'cluster',
    applies: ({ life }) => life === 'joining',
    cause: 'this node has not joined the cluster yet, so its data may be stale',
    next: (advice) => `wait; if this persists, ${checkLog(advice)}`,
  },
  {
    name: 'condemned',
    blocks: 'all',
    applies: ({ isDiverged }) => isDiverged,
    cause: "this node's state differs from the majority's, or its data directory is reverted",
    next: (advice) =>
      `wait while the node replaces its state; if this persists, ${checkLog(advice)}`,
  },
  {
    name: 'superseded',
    blocks: 'cluster',
    applies: ({ isSuperseded }) => isSuperseded,
    cause: 'this cluster accepts no writes: another cluster was restored from its backup',
    next: () => 'stop these nodes, unless this is the cluster that you want to keep',
  },
  {
    name: 'certificate-expired',
    blocks: 'new-clients',
    applies: ({ isCertificateExpired }) => isCertificateExpired,
    cause: "this node's certificate, or a CA certificate that it depends on, has expired",
    next: () => "replace the file that the node's log names",
  },
  {
    name: 'disk-stalled',
    blocks: 'cluster',
    applies: ({ diskWaitMs, unresponsiveMs }) => diskWaitMs >= unresponsiveMs,
    cause: `a write to this node's log has not completed within ${staleSeconds} s`,
    next: () => 'check the disk of the data directory: `dmesg | tail`',
  },
  {
    name: 'no-leader',
    blocks: 'cluster',
    applies: ({ hasLeader }) => !hasLeader,
    cause: 'this node knows no leader',
    next: () => 'wait for the election; if this persists, check that the node can reach the voters',
  },
  {
    name: 'awaiting-seeds',
    blocks: 'cluster',
    applies: ({ isAwaitingSeeds }) => isAwaitingSeeds,
    cause:
      'this new or restored cluster accepts no writes until a majority of its seeds are voters',
    next: ({ startInitialMembers }) => startInitialMembers,
  },
  {
    name: 'reserved-files',
    blocks: 'cluster',
    applies: ({ hasReservedFiles }) => hasReservedFiles,
    cause:
      'this cluster accepts no writes: its data from release 0.1.0 has files in /ctl/access or /ctl/keys, which doozer now reserves',
    next: () =>
      'save these files elsewhere, give all nodes DOOZERD_SECRET, finish the upgrade with that secret, and then delete the files: `doozer finish-upgrade`',
  },
  {
    name: 'catching-up',
    blocks: 'freshness',
    applies: ({ stalenessMs, hasLeader, isSuperseded }) =>
      stalenessMs === null && hasLeader && !isSuperseded,
    cause: 'this node has not caught up with the leader',
    next: (advice) => `wait; if this persists, ${checkLog(advice)}`,
  },
  {
    name: 'behind',
    blocks: 'cluster',
    applies: ({ stalenessMs, unresponsiveMs }) =>
      stalenessMs !== null && stalenessMs >= unresponsiveMs,
    cause: `the cluster has not confirmed this node's state as current for ${staleSeconds} s`,
    next: () => "check the node's disk and network; for a replica, also check its source",
  },
  {
    name: 'etcd-importing',
    blocks: 'etcd',
    applies: ({ isImporting }) => isImporting,
    cause: 'the etcd API rejects all calls while an import is in progress',
    next: () => 'wait; if the import was interrupted, repeat it: `doozer etcd import FILE`',
  },
  {
    name: 'etcd-starting',
    blocks: 'etcd',
    applies: ({ isEtcdStarting }) => isEtcdStarting,
    cause: 'this node is still catching up, or the etcd API is not enabled yet',
    next: (advice) => `wait; if this persists, ${checkLog(advice)}`,
  },
  {
    name: 'values-damaged',
    blocks: 'some-values',
    applies: ({ hasLostValues }) => hasLostValues,
    cause: "values are damaged on this node's disk, and it has found no copy",
    next: () => 'list them: `doozer lost-keys`',
  },
  {
    name: 'repairing-values',
    blocks: 'some-values',
    applies: ({ isRepairingValues }) => isRepairingValues,
    cause: "values are damaged on this node's disk, and their repair is not finished",
    next: () => 'keep the other members running, and wait; if this persists: `doozer lost-keys`',
  },
  {
    name: 'disk-full',
    blocks: 'new-data',
    applies: ({ isDiskFull }) => isDiskFull,
    cause: "this node's disk is full",
    next: () => 'free up space on the disk of the data directory',
  },
  {
    name: 'memory-full',
    blocks: 'new-data',
    applies: ({ isQuotaFull }) => isQuotaFull,
    cause: 'the data has reached the memory quota: writes that add data are rejected',
    next: freeQuota,
  },
  {
    name: 'disk-quota-full',
    blocks: 'new-data',
    applies: ({ isDiskQuotaFull }) => isDiskQuotaFull,
    cause: 'the data has reached the disk quota: writes that add data are rejected',
    next: freeQuota,
  },
  {
    name: 'etcd-mirror',
    blocks: 'etcd-writes',
    applies: ({ isEtcdMirror }) => isEtcdMirror,
    cause: 'the etcd keys are a read-only mirror of a running etcd',
    next: () => 'write to etcd, or replace it: `doozer etcd import --cut-over ENDPOINTS`',
  },
];

/**
 * Returns the reasons why a node cannot serve, root cause first. The probes, the metrics,
 * `doozer status`, the web view and the streams that require a leader all use this result.
 */
export const evaluateNode = (facts: NodeFacts): readonly Obstacle[] =>
  conditions
    .filter(({ applies }) => applies(facts))
    .map(({ name, blocks, cause, next }) => ({
      name,
      blocks,
      cause,
      next: next(getAdvice(facts.program)),
    }));

/** Recovers the result of `evaluateNode` from the alarms in a node's health report. */
export const findObstacles = (alarms: readonly Alarm[]): readonly Obstacle[] =>
  conditions.flatMap(({ name, blocks }) =>
    alarms.filter((alarm) => alarm.name === name).map((alarm) => ({ ...alarm, blocks })),
  );

/** The questions that callers ask about a node, each with the obstacles that make the answer no. */
const needs = {
  /** May clients be routed to the node? */
  ready: ['all', 'cluster', 'freshness', 'new-clients', 'some-values'],
  /** May etcd clients be routed to the node? */
  etcdReady: ['all', 'cluster', 'freshness', 'new-clients', 'etcd', 'etcd-writes'],
  /** Has the node finished starting its etcd API? */
  etcdStarted: ['all', 'cluster', 'freshness', 'new-clients', 'etcd'],
  /** Does the node admit every kind of etcd call? */
  etcdCalls: ['all', 'etcd', 'etcd-writes'],
  /** Can the node serve etcd reads from its own state? */
  etcdLocalReads: ['all', 'etcd'],
  /** Can a request that needs the cluster succeed? */
  requests: ['all', 'cluster'],
  /** Does the node see the cluster's changes as they happen? */
  changes: ['all', 'cluster', 'freshness'],
  /** Can the node read all of its data? */
  values: ['some-values'],
  /** Is there space for new data? */
  space: ['new-data'],
} as const satisfies Record<string, readonly BlockedScope[]>;

export type NodeCapability = keyof typeof needs;

/** Returns the first obstacle that stands in the way of `need`, or `null`. */
export function firstObstacle(
  obstacles: readonly Obstacle[],
  need: NodeCapability,
): Obstacle | null {
  const blocking: readonly BlockedScope[] = needs[need];
  return obstacles.find(({ blocks }) => blocking.includes(blocks)) ?? null;
}

/** Returns the words with which probes and `doozer status` name an obstacle, such as `no leader`. */
export const formatObstacle = ({ name }: Obstacle): string => name.replaceAll('-', ' ');
