// The joining node's side of the request `join`. The client library follows redirects to the leader.

import {
  type Advice,
  backoffMs,
  ClusterError,
  errorMessage,
  formatByteSize,
  getAdvice,
  getErrorCode,
  type Lineage,
  type NodeId,
  parseMembershipRefusal,
} from '../../../base/index.ts';
import type { Health, Members } from '../../../client/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { NodeQuotas } from '../../node/index.ts';
import { queryWithLeader, scaleTimeout, stretchTimeout } from '../query.ts';
import type { InstanceDeps } from '../types.ts';
import { checkMayJoin, OccupiedAddressError } from './join-checks.ts';
import { PermanentRemovalError } from './removal.ts';

export type AttachPlan = {
  readonly nodeId: NodeId;
  /**
   * The cluster that this node must belong to, or `null` to accept any cluster with the configured
   * name.
   */
  readonly lineage: Lineage | null;
  /** Returns addresses (host:port) of any nodes of the cluster, which may move between attempts. */
  readonly listAddresses: () => readonly string[];
  /**
   * How long to keep retrying. A cluster that starts at the same time as this node is not ready
   * immediately.
   */
  readonly retryForMs: number;
  /**
   * Returns true if the data directory was rolled back. The node is then about to leave the cluster
   * and must not attach under this id.
   */
  readonly isDataDirectoryReverted: () => boolean;
  readonly onRequest?: (request: Promise<unknown>) => void;
};

const attemptTimeoutMsMax = 3000;
const attemptTimeoutMsMin = 1000;
const backoffMsMin = 100;
const backoffMsMax = 2000;

/** Returns true for errors that a retry cannot fix. */
const isFinal = (error: unknown): error is ClusterError =>
  error instanceof ClusterError &&
  (error.code === 'ERR_WRONG_CLUSTER' ||
    error.code === 'ERR_ACCESS_DENIED' ||
    error.code === 'ERR_QUOTA_EXCEEDED');

/**
 * Asks the cluster to add this node as a learner. Retries until it succeeds, `retryForMs` elapses
 * or `signal` aborts. The request is idempotent.
 *
 * @throws ERR_WRONG_CLUSTER with both cluster names; ERR_ACCESS_DENIED; ERR_UNREACHABLE with the
 * addresses tried and the last error; ERR_QUOTA_EXCEEDED if the data exceeds this node's quota;
 * `PermanentRemovalError`.
 */
export async function attach(
  deps: InstanceDeps,
  plan: AttachPlan,
  signal: AbortSignal,
): Promise<Members> {
  const { env, options, logger } = deps;
  const retryForMs = scaleTimeout(deps, plan.retryForMs);
  const { clock } = env;
  const deadlineMs = clock.now() + retryForMs;
  let isLogged = false;
  for (let attempt = 0; ; attempt++) {
    const addresses = plan.listAddresses();
    const errorPrefix = `Cannot attach to cluster "${options.clusterName}" through ${addresses.join(', ')}`;
    const pauseMs = backoffMs(attempt, backoffMsMin, backoffMsMax);
    try {
      if (plan.isDataDirectoryReverted()) throw new Error("this node's data directory is reverted");
      const leftMs = Math.ceil(deadlineMs - clock.now());
      const timeoutMs = Math.max(
        attemptTimeoutMsMin,
        Math.min(stretchTimeout(deps, attemptTimeoutMsMax), leftMs),
      );
      const request = join(deps, plan, addresses, timeoutMs, signal);
      plan.onRequest?.(request);
      return await request;
    } catch (cause) {
      if (cause instanceof OccupiedAddressError) throw cause;
      const lastError = errorMessage(cause);
      if (parseMembershipRefusal(lastError) === 'removed')
        throw new PermanentRemovalError(deps.address);
      if (isFinal(cause)) {
        const hint =
          cause.code === 'ERR_ACCESS_DENIED' && !lastError.includes('DOOZERD_')
            ? '; DOOZERD_SECRET must be the same on all nodes'
            : '';
        throw new ClusterError(cause.code, `${errorPrefix}: ${lastError}${hint}`, { cause });
      }
      if (signal.aborted) throw cause;
      if (clock.now() + pauseMs >= deadlineMs) {
        // A restored node waits for the others to be restored instead.
        const hint =
          getErrorCode(cause) === 'ERR_NO_LEADER' && !options.initialEtcdData
            ? `; an empty node cannot vote, so start the other voters. If their data is lost, ${getAdvice(options.program).recoverQuorum}`
            : '';
        const message = `${errorPrefix} within ${retryForMs / 1000} s: ${lastError}${hint}`;
        throw new ClusterError('ERR_UNREACHABLE', message, { cause });
      }
      if (!isLogged) logger.info({ through: addresses, error: lastError }, 'not attached yet');
      isLogged = true;
    }
    await pause(clock, pauseMs, signal);
  }
}

const join = (
  deps: InstanceDeps,
  { nodeId, lineage }: AttachPlan,
  addresses: readonly string[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Members> => {
  const target = { addresses, openTimeoutMs: timeoutMs, signal };
  return queryWithLeader(deps, nodeId, target, async (client) => {
    const { address, options } = deps;
    const { clusterName } = options;
    await checkMayJoin(deps, nodeId, client, { timeoutMs, signal });
    // Send the observed membership index, so that a delayed request cannot add the node again after
    // it has been removed.
    const { membershipAt } = await client.admin.members({ timeoutMs, signal });
    if (lineage === null && options.memory && Number.isFinite(options.memory.quotaBytes)) {
      checkQuotas(
        options.memory,
        await client.admin.health({ timeoutMs, signal }),
        getAdvice(options.program),
      );
    }
    const joiner = { nodeId, address, clusterName, lineage, seenAt: membershipAt.index };
    return client.admin.join(joiner, { timeoutMs, signal });
  });
};

/** The smallest quota of all members applies, so a new member that is too small would stop the cluster's writes. */
function checkQuotas(
  { quotaBytes, diskQuotaBytes }: NodeQuotas,
  { memory, disk }: Health,
  { option }: Advice,
): void {
  const check = (used: Health['memory'], bytes: number, resource: string, remedy: string): void => {
    if (!used || bytes >= used.quotaBytes || bytes > used.usedBytes) return;
    throw new ClusterError(
      'ERR_QUOTA_EXCEEDED',
      `its data uses ${formatByteSize(used.usedBytes)} and this node's ${resource} quota is ${formatByteSize(bytes)}; start this node with ${remedy}`,
    );
  };
  const allData = disk ?? memory;
  check(
    diskQuotaBytes === null ? allData : memory,
    quotaBytes,
    'memory',
    `more memory or a larger ${option('quota')}`,
  );
  if (diskQuotaBytes !== null)
    check(allData, diskQuotaBytes, 'disk', `a larger ${option('disk-quota')}`);
}
