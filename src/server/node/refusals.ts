import { type Advice, ClusterError, formatMembershipRefusal } from '../../base/index.ts';
import { isSlot, rosterFile } from '../../core/paths/index.ts';
import type { RaftView, RefusalReason } from '../../core/raft/index.ts';
import {
  addsAuthData,
  type Command,
  type EtcdAction,
  type EtcdOperation,
} from '../../core/tree/index.ts';

export const overloadedError = (what: string, max: number): ClusterError =>
  new ClusterError('ERR_OVERLOADED', `Too many pending ${what} on this node: the limit is ${max}`);

export const waitedTooLongError = (waitedMs: number): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `The write waited ${waitedMs} ms for earlier writes or for the leader's snapshot, and was not applied; retry with fewer concurrent writes`,
  );

/** Creates the error for a request that certainly had no effect. */
export const unavailableError = (reason: 'stopped' | 'quorum' | 'empty'): ClusterError =>
  reason === 'stopped'
    ? new ClusterError('ERR_STOPPED', 'This node is stopping')
    : new ClusterError('ERR_NO_LEADER', noLeaderReasons[reason]);

const noLeaderReasons = {
  quorum: 'No quorum: this node found no leader with a majority',
  empty:
    'This node has no cluster data yet: it has just joined, or is waiting for a reason given in its log output',
} as const;

/** Creates the error for a write that timed out while a new cluster had too few voters. */
export const awaitingSeedsError = (missingVoters: number, { option }: Advice): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    `No quorum: this new or restored cluster accepts no writes until ${missingVoters} more of its seeds have joined; start them, or restart this node without ${option('seed')}`,
  );

/** Creates the error for a write that timed out while the cluster had a behaviour version that is not served. */
export const awaitingRaiseError = (obstacle: string | null): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    obstacle ??
      'This node accepts no writes until the cluster has left the rules of an earlier release, which needs all members; start the missing ones, or upgrade them to 0.11.0 or later',
  );

/** Creates the error for a node whose state has diverged. The client should use another node. */
export const nodeDivergedError = (): ClusterError =>
  new ClusterError(
    'ERR_CONDEMNED',
    "The state of this node differs from the majority's and is being replaced; use another node",
  );

/** Creates the error for a proposal that timed out. */
export const proposalTimeoutError = (sent: boolean, timeoutMs: number): ClusterError =>
  sent
    ? new ClusterError(
        'ERR_OUTCOME_UNKNOWN',
        `outcome unknown: the write was submitted but not confirmed within ${timeoutMs} ms`,
      )
    : new ClusterError(
        'ERR_NO_LEADER',
        `No quorum: no leader was found within ${timeoutMs} ms; the write was not applied`,
      );

export const overdueError = (): ClusterError =>
  new ClusterError(
    'ERR_TIMEOUT',
    "The write was not applied: the client's deadline passed before a leader received it",
  );

/**
 * Returns true if the command can add data to the tree, not just to the log. The voter slots in
 * /ctl/cal and the roster are exempt, so that operators can always change the members.
 */
export function canGrowTree(command: Command): boolean {
  switch (command.kind) {
    case 'set':
      return !isSlot(command.path) && command.path !== rosterFile;
    case 'create':
    case 'enqueue':
    case 'count':
    case 'takeKeys':
      return true;
    case 'grant':
      // Sessions are exempt, because clients need one to send deletes.
      return command.window === 0;
    case 'transaction':
      return [...command.ifTrue, ...command.ifFalse].some(
        (operation) => operation.kind !== 'get' && canGrowTree(operation),
      );
    case 'etcd':
      return etcdGrows(command.action);
    default:
      return false;
  }
}

/** Deletes, revocations and compactions must pass, because they are how clients free space. */
function etcdGrows(action: EtcdAction | EtcdOperation): boolean {
  switch (action.kind) {
    case 'put':
    case 'grant':
    case 'importLease':
    case 'importKeys':
      return true;
    case 'mirrorChanges':
      return action.keys.some(({ version }) => version > 0);
    case 'mirrorLease':
      return action.ttlSeconds > 0;
    case 'auth':
      return addsAuthData(action.change);
    case 'txn':
      return action.success.some(etcdGrows) || action.failure.some(etcdGrows);
    default:
      return false;
  }
}

/**
 * Smaller batches cannot grow the log faster than a snapshot is written, so they are accepted even
 * while the log is at its size limit.
 */
const largeBatchBytes = 16 * 1024;

export const isLargeBatch = (sizes: readonly number[]): boolean =>
  sizes.reduce((sum, size) => sum + size, 0) >= largeBatchBytes;

/** Creates the error for a write that the leader rejects because its disk is full. */
export const diskFullError = (): ClusterError =>
  new ClusterError(
    'ERR_DISK_FULL',
    'disk full: the leader has no free disk space and no other voter took over; deletes are still accepted',
  );

/**
 * Creates the error for a rejected membership change or transfer. On a follower, it carries the
 * leader's address.
 */
export function refusalError(
  reason: RefusalReason,
  detail: string,
  { leader, membership }: Pick<RaftView, 'leader' | 'membership'>,
): ClusterError {
  if (reason === 'notLeader') {
    const address = leader === null ? undefined : membership.addresses.get(leader);
    return address === undefined
      ? new ClusterError('ERR_NO_LEADER', 'No leader is known')
      : new ClusterError('ERR_NOT_LEADER', address);
  }
  return new ClusterError('ERR_MEMBERSHIP_REFUSED', formatMembershipRefusal(reason, detail));
}
