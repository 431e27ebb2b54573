import {
  backoffMs,
  bytesText,
  ClusterError,
  errorMessage,
  type Lineage,
  type NodeId,
} from '../base/index.ts';
import { type Health, type Members, pause } from '../client/index.ts';
import { askLed } from './ask.ts';
import type { LifeParts } from './types.ts';

export type AttachPlan = {
  readonly nodeId: NodeId;
  /** The cluster this node must belong to; `null`: any of its name. */
  readonly lineage: Lineage | null;
  /** Any nodes of the cluster, host:port. */
  readonly through: readonly string[];
  /** How long to try. A cluster that starts together with this node needs a moment. */
  readonly withinMs: number;
  /** Then it is about to leave the cluster under this id. */
  readonly isOlderCopy: () => boolean;
};

const attemptMs = 3000;
const attemptMsMin = 1000;
const betweenMs = 100;
const betweenMsMax = 2000;

/** Told at once: trying again will not change the answer. */
const isFinal = (error: unknown): error is ClusterError =>
  error instanceof ClusterError &&
  (error.code === 'ERR_WRONG_CLUSTER' ||
    error.code === 'ERR_ACCESS_DENIED' ||
    error.code === 'ERR_QUOTA_EXCEEDED');

/**
 * Asks the cluster behind the addresses to take this node in as a learner, again and again until it
 * did, `withinMs` passed, or `signal` ends it. Asking twice does no harm: a member is added once.
 *
 * @throws ERR_WRONG_CLUSTER with both names; ERR_ACCESS_DENIED; ERR_UNREACHABLE with what was
 *   tried and heard last.
 */
export async function attach(
  life: LifeParts,
  plan: AttachPlan,
  signal: AbortSignal,
): Promise<Members> {
  const { world, options, logger } = life;
  const { through, withinMs } = plan;
  const { clock } = world;
  const where = `Cannot attach to cluster "${options.clusterName}" through ${through.join(', ')}`;
  const endMs = clock.now() + withinMs;
  let isTold = false;
  for (let attempt = 0; ; attempt++) {
    const pauseMs = backoffMs(attempt, betweenMs, betweenMsMax);
    try {
      if (plan.isOlderCopy()) throw new Error('its data folder is an older copy');
      const leftMs = Math.ceil(endMs - clock.now());
      const timeoutMs = Math.max(attemptMsMin, Math.min(attemptMs, leftMs));
      return await join(life, plan, timeoutMs, signal);
    } catch (cause) {
      const last = errorMessage(cause);
      if (isFinal(cause)) {
        const hint =
          cause.code === 'ERR_ACCESS_DENIED'
            ? '; DOOZER_RWSECRET must be the same on all nodes'
            : '';
        throw new ClusterError(cause.code, `${where}: ${last}${hint}`, { cause });
      }
      if (signal.aborted) throw cause;
      if (clock.now() + pauseMs >= endMs) {
        const message = `${where} within ${withinMs / 1000} s: ${last}`;
        throw new ClusterError('ERR_UNREACHABLE', message, { cause });
      }
      if (!isTold) logger.info({ through, error: last }, 'not attached yet');
      isTold = true;
    }
    await pause(clock, pauseMs, signal);
  }
}

const join = (
  life: LifeParts,
  { nodeId, lineage, through }: AttachPlan,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Members> => {
  const wanted = { addresses: through, openTimeoutMs: timeoutMs, signal };
  return askLed(life, nodeId, wanted, async (client) => {
    const { address, options } = life;
    const { clusterName } = options;
    // One that comes late, after this node was dropped again, must not bring it back: it names what it saw.
    const { membershipAt } = await client.members({ timeoutMs, signal });
    const quotaBytes = options.memory?.quotaBytes ?? Number.POSITIVE_INFINITY;
    if (lineage === null && Number.isFinite(quotaBytes)) {
      checkQuota(quotaBytes, await client.health({ timeoutMs, signal }));
    }
    const joiner = { nodeId, address, clusterName, lineage, seenAt: membershipAt.index };
    return client.join(joiner, { timeoutMs, signal });
  });
};

/** The smallest quota of all members applies, so a new member that is too small would stop the cluster's writes. */
function checkQuota(quotaBytes: number, { memory }: Health): void {
  if (!memory || quotaBytes >= memory.quotaBytes || quotaBytes > memory.usedBytes) return;
  throw new ClusterError(
    'ERR_QUOTA_EXCEEDED',
    `its data uses ${bytesText(memory.usedBytes)} and this node's memory quota is ${bytesText(quotaBytes)}; start this node with more memory or a larger -quota`,
  );
}
