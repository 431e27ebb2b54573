import { limits } from '../../../../base/index.ts';
import { scaleTimeout } from '../../query.ts';
import {
  type BootstrapPermission,
  type DiscoveryContext,
  type DiscoveryResponse,
  type DiscoveryResult,
  discover,
  probeNodes,
  throwIfAborted,
  waitDecision,
} from '../discovery.ts';
import { evaluateMajority } from './majority.ts';
import { evaluateSeeds } from './unanimous.ts';

/**
 * Responses older than this may be stale, because the process can be paused between receiving them
 * and acting on them.
 */
const responseAgeMsMax = 5000;

/** Polls the seeds until this node has joined a cluster, or they allow it to bootstrap one. */
export function discoverBySeeds(
  context: DiscoveryContext,
  signal: AbortSignal,
): Promise<BootstrapPermission | null> {
  const { deps, nodeId, belongsToCluster, mayBootstrap, seedVote } = context;
  const { env, address, options } = deps;
  const { seeds = [] } = options;
  const hasBackup = env.backup !== undefined;
  const etcdSnapshot = options.initialEtcdData?.description;
  const plan = { nodeId, address, seeds, hasBackup, etcdSnapshot, program: options.program };
  const others = seeds.filter((seed) => seed !== address.toLowerCase());
  const waitsForAllUntilMs = env.clock.now() + limits.seedStartWaitMs;
  const poll = async (): Promise<DiscoveryResult> => {
    const startMs = env.clock.now();
    const responses = markOtherSnapshots(
      await probeNodes(context, others, signal),
      options.initialEtcdData?.digest,
    );
    throwIfAborted(signal);
    if (belongsToCluster()) return { kind: 'joined' };
    const decision = seedVote
      ? evaluateMajority(
          {
            ...plan,
            vote: seedVote.candidate,
            seenMember: seedVote.seenMember,
            waitsForAll: startMs < waitsForAllUntilMs,
          },
          responses,
        )
      : evaluateSeeds(plan, responses);
    if (decision.kind === 'vote') {
      await seedVote?.cast(decision.candidate);
      return { kind: 'retry' };
    }
    if (decision.kind === 'attach') await seedVote?.recordMember(decision.addresses[0] ?? '');
    if (decision.kind !== 'bootstrap') return decision;
    if (!mayBootstrap())
      return waitDecision('for the cluster that has already contacted this node');
    const isValid = () => env.clock.now() < startMs + scaleTimeout(deps, responseAgeMsMax);
    return { kind: 'bootstrap', permission: { isValid, absentSeeds: decision.absentSeeds ?? [] } };
  };
  return discover(context, poll, signal);
}

/** Gives snapshots with another digest another description. Release 0.4.0 reports no digest. */
function markOtherSnapshots(
  responses: ReadonlyMap<string, DiscoveryResponse>,
  digest: string | undefined,
): ReadonlyMap<string, DiscoveryResponse> {
  const marked = new Map(responses);
  for (const [address, response] of responses) {
    if (response.kind === 'failed' || (response.etcdDigest ?? digest) === digest) continue;
    marked.set(address, {
      ...response,
      etcdSnapshot: `${response.etcdSnapshot}, digest ${response.etcdDigest}`,
    });
  }
  return marked;
}
