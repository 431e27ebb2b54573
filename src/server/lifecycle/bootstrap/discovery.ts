// The discovery loop: an empty node searches for its cluster until it has joined one or may
// bootstrap one.
import { ClusterError, limits, type NodeId } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { SeedReport } from '../../../protocol/native/index.ts';
import type { SeedVote } from '../../wal/index.ts';
import type { DialTarget } from '../host-names.ts';
import { queryNode, withGrowingTimeout } from '../query.ts';
import type { BootClusterLease, InstanceDeps } from '../types.ts';
import { WaitLogger } from '../wait-logger.ts';

export type BootstrapPermission = {
  /**
   * Returns true while the permission is valid. Check it immediately before use, because the
   * process may have been paused.
   */
  readonly isValid: () => boolean;
  /** The boot cluster that granted the permission. The receiver must close the client. */
  readonly bootClusterLease?: BootClusterLease;
  /** Set if the cluster was restored from its backup: the first state of the new epoch. */
  readonly restoredState?: TreeState;
  /** The seeds without which the cluster starts. */
  readonly absentSeeds?: readonly string[];
};

export type DiscoveryContext = {
  readonly deps: InstanceDeps;
  readonly nodeId: NodeId;
  /** Tries for a limited time to attach through these nodes. @throws ERR_UNREACHABLE */
  readonly attach: (addresses: readonly string[]) => Promise<void>;
  /**
   * Returns true if the node has received cluster data in the meantime, which means that a cluster
   * has added it.
   */
  readonly belongsToCluster: () => boolean;
  readonly mayBootstrap: () => boolean;
  readonly seedVote: SeedVote | undefined;
  /** Both methods resolve to `null` if the backup store has no record of the cluster. */
  readonly backup: {
    readonly restore: () => Promise<TreeState | DiscoveryDecision | null>;
    readonly diagnoseWait: (
      reason: string,
      isOverdue: boolean,
    ) => Promise<DiscoveryDecision | null>;
  };
};

/** The result of querying one address. */
export type DiscoveryResponse =
  | {
      readonly kind: 'responded';
      readonly nodeId: NodeId;
      readonly belongsToCluster: boolean;
      readonly seeds: readonly string[];
      readonly etcdSnapshot?: string;
      readonly etcdDigest?: string;
      readonly seedVote?: string;
      readonly seedReport?: SeedReport;
    }
  | { readonly kind: 'failed'; readonly error: ClusterError };

/** The next step, derived from the responses. */
export type DiscoveryDecision =
  | { readonly kind: 'attach'; readonly addresses: readonly string[] }
  /**
   * `needsOperator` means that the wait cannot end without operator action. `isUnresponsive` means
   * that the awaited nodes are unresponsive and may be permanently gone.
   */
  | {
      readonly kind: 'wait';
      readonly reason: string;
      readonly needsOperator: boolean;
      readonly isUnresponsive?: true;
      /** Overrides the delay before the next round. */
      readonly pauseMs?: number;
    };

/**
 * The result of one discovery round. `retry` means that its information may be stale and the round
 * must be repeated.
 */
export type DiscoveryResult =
  | DiscoveryDecision
  | { readonly kind: 'joined' | 'retry' }
  | { readonly kind: 'bootstrap'; readonly permission: BootstrapPermission };

export const waitDecision = (reason: string, needsOperator = false): DiscoveryDecision => ({
  kind: 'wait',
  reason,
  needsOperator,
});

const queryTimeoutMs = 1500;
const pollIntervalMs = 250;
/** Grace period for nodes that are merely slow to start. */
const startupGraceMs = 10_000;
/** Seeds that are unresponsive for this long are probably not being started. */
const overdueMs = 300_000;

/**
 * Polls until the node may bootstrap a cluster, or has joined one (returns `null`).
 *
 * @throws ERR_WRONG_CLUSTER if the data directory belongs to another cluster; ERR_CANCELLED if the
 * signal aborts.
 */
export async function discover(
  { deps, attach, backup }: DiscoveryContext,
  poll: () => Promise<DiscoveryResult>,
  signal: AbortSignal,
): Promise<BootstrapPermission | null> {
  const { clock } = deps.env;
  const waitLogger = new WaitLogger(clock, deps.logger);
  let respondedAtMs = clock.now();
  let backupAtMs = 0;
  for (;;) {
    let result = await poll();
    let pauseMs = (result.kind === 'wait' && result.pauseMs) || pollIntervalMs;
    if (result.kind !== 'wait' || !result.isUnresponsive) respondedAtMs = clock.now();
    const silentMs = clock.now() - respondedAtMs;
    if (result.kind === 'bootstrap') {
      // The node keeps listening during the restore, so that the other seeds simply wait for it.
      const fromBackup = await backup.restore();
      if (fromBackup === null) return result.permission;
      if (!('kind' in fromBackup)) return { ...result.permission, restoredState: fromBackup };
      result = fromBackup;
      pauseMs = limits.backupStandbyPollMs;
    } else if (result.kind === 'wait' && silentMs >= startupGraceMs && clock.now() >= backupAtMs) {
      // The backup store also records the cluster's current address, and can tell the operator how
      // to restore it.
      const fromBackup = await backup.diagnoseWait(result.reason, silentMs >= overdueMs);
      if (fromBackup !== null) {
        result = fromBackup;
        pauseMs = limits.backupStandbyPollMs;
      } else backupAtMs = clock.now() + limits.backupStandbyPollMs;
    }
    switch (result.kind) {
      case 'joined':
        return null;
      case 'attach': {
        const reason = await tryAttach(() => attach(result.addresses), signal);
        if (reason === null) return null;
        waitLogger.report(reason, false);
        break;
      }
      case 'wait':
        waitLogger.report(result.reason, result.needsOperator);
        break;
      case 'retry':
    }
    await pause(clock, pauseMs, signal);
    throwIfAborted(signal);
  }
}

/** Runs `action`. Returns `null` on success, or the error message if the failure is retryable. */
export async function tryAttach(
  action: () => Promise<void>,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    await action();
    return null;
  } catch (error) {
    const isTransient = error instanceof ClusterError && error.code === 'ERR_UNREACHABLE';
    if (signal.aborted || !isTransient) throw error;
    return error.message;
  }
}

export function throwIfAborted(signal: AbortSignal): void {
  if (!signal.aborted) return;
  throw new ClusterError('ERR_CANCELLED', 'Cannot wait for a cluster: cancelled', {
    cause: signal.reason,
  });
}

/** Asks the nodes at all `addresses`, in parallel, which cluster they belong to. */
export async function probeNodes(
  context: Pick<DiscoveryContext, 'deps' | 'nodeId'>,
  addresses: Iterable<string>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, DiscoveryResponse>> {
  const queries = [...new Set(addresses)].map(
    async (address) => [address, await probeNode(context, { address }, signal)] as const,
  );
  return new Map(await Promise.all(queries));
}

export async function probeNode(
  { deps, nodeId }: Pick<DiscoveryContext, 'deps' | 'nodeId'>,
  target: DialTarget,
  signal: AbortSignal,
): Promise<DiscoveryResponse> {
  const query = (timeoutMs: number) =>
    queryNode(deps, nodeId, target, timeoutMs, signal, (client) =>
      client.admin.home({ timeoutMs, signal }),
    );
  try {
    const address = target.via ?? target.address;
    const { belongs, ...identity } = await withGrowingTimeout(deps, queryTimeoutMs, query, address);
    return { kind: 'responded', ...identity, belongsToCluster: belongs };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { kind: 'failed', error };
  }
}
