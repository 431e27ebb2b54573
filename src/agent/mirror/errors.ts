import { setTimeout as delay } from 'node:timers/promises';
import { ClusterError, type Effect, errorMessage } from '../../base/index.ts';
import { grpcCodes } from '../../protocol/etcd/index.ts';
import { QuotaTooSmall } from './import/snapshot-limits.ts';

/** A call to an etcd endpoint has failed. A connection failure has the code `unavailable`. */
export class GrpcError extends Error {
  override readonly name = 'GrpcError';
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }

  get isUnavailable(): boolean {
    return this.code === grpcCodes.unavailable;
  }
}

/** The operator must act. The message says how. */
export class MirrorError extends Error {
  override readonly name: string = 'MirrorError';
}

/** Another command has claimed the mirror, or has opened it for writes. */
export class ClaimLost extends Error {
  override readonly name = 'ClaimLost';

  constructor() {
    super('another "doozer etcd import" has taken the mirror');
  }
}

/** The changes that the mirror lacks cannot be replayed. The message says why. */
export class SnapshotNeeded extends Error {
  override readonly name = 'SnapshotNeeded';
}

export const isCompacted = (error: unknown): boolean =>
  error instanceof GrpcError && error.message.includes('revision has been compacted');

/** Returns true for a failure of either cluster that may end by itself. */
export const isTransient = (error: unknown): error is Error =>
  error instanceof GrpcError || error instanceof ClusterError || error instanceof QuotaTooSmall;

/** Returns the message, with advice if that has none. */
export function explain(error: unknown): string {
  const message = errorMessage(error);
  if (error instanceof ClusterError && error.code === 'ERR_QUOTA_EXCEEDED')
    return 'the data has reached a quota of doozer; raise it, or delete keys in etcd and add --reload';
  if (error instanceof QuotaTooSmall) return `etcd's snapshot does not fit: ${message}`;
  if (!(error instanceof GrpcError) || message.includes('--mirror-endpoints')) return message;
  return /permission denied|user name|authentication failed/.test(message)
    ? `${message}; give a user with the role root, with --etcd-user and ETCDCTL_PASSWORD; until then, the mirror keeps its earlier permissions`
    : message;
}

/** Only an operator can end these, so a command with a deadline does not wait for that. */
const refusalCodes: readonly number[] = [
  grpcCodes.invalidArgument,
  grpcCodes.permissionDenied,
  grpcCodes.failedPrecondition,
  grpcCodes.unimplemented,
];

/** Repeats `attempt` after transient failures, until `withinMs` have passed or `signal` is aborted. */
export async function retry<T>(
  withinMs: number,
  attempt: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const deadlineMs = performance.now() + withinMs;
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      const isRefusal = error instanceof GrpcError && refusalCodes.includes(error.code);
      if (isRefusal || !isTransient(error) || performance.now() > deadlineMs) throw error;
    }
    await delay(100);
  }
}

type CutOverFacts = {
  /** Says which side accepts writes now. */
  readonly explanation: string;
  readonly effect?: Effect;
  readonly isInterrupted?: boolean;
};

export class CutOverError extends Error {
  readonly facts: CutOverFacts;

  constructor(message: string, facts: CutOverFacts) {
    super(message);
    this.facts = facts;
  }
}
