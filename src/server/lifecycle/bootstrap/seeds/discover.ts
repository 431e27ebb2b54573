import { limits } from '../../../../base/index.ts';
import { stretchTimeout } from '../../query.ts';
import {
  type BootstrapPermission,
  type DiscoveryContext,
  type DiscoveryResponse,
  type DiscoveryResult,
  discover,
  throwIfAborted,
  waitDecision,
} from '../discovery.ts';
import { evaluateMajority } from './majority.ts';
import type { SeedGroup } from './seed-group.ts';
import { SeedList } from './seed-list.ts';
import { evaluateSeeds, type SeedDecision, type SeedPlan } from './unanimous.ts';

/**
 * Responses older than this may be stale, because the process can be paused between receiving them
 * and acting on them.
 */
const responseAgeMsMax = 5000;

/** Polls the seeds until this node has joined a cluster, or they allow it to bootstrap one. */
export function discoverBySeeds(
  context: DiscoveryContext,
  signal: AbortSignal,
  group: SeedGroup | null = null,
): Promise<BootstrapPermission | null> {
  const { deps, nodeId, belongsToCluster, mayBootstrap } = context;
  const { env, address, options } = deps;
  const { seeds = [] } = options;
  const hasBackup = env.backup !== undefined;
  const etcdSnapshot = options.initialEtcdData?.description;
  const plan = { nodeId, address, seeds, hasBackup, etcdSnapshot, program: options.program };
  const decide = group
    ? () => group.poll(context, plan, signal)
    : createListRound(context, plan, signal);
  const poll = async (): Promise<DiscoveryResult> => {
    const expiryMs = env.clock.now() + stretchTimeout(deps, responseAgeMsMax);
    const decision = await decide();
    throwIfAborted(signal);
    if (belongsToCluster()) return { kind: 'joined' };
    if (decision === null) return { kind: 'retry' };
    if (decision.kind !== 'bootstrap') return decision;
    if (!mayBootstrap())
      return waitDecision('for the cluster that has already contacted this node');
    const isValid = () => env.clock.now() < expiryMs;
    return { kind: 'bootstrap', permission: { isValid, absentSeeds: decision.absentSeeds ?? [] } };
  };
  return discover(context, poll, signal);
}

/** Returns a function that queries seeds which are one node each. It returns `null` to be called again. */
function createListRound(
  context: DiscoveryContext,
  plan: SeedPlan,
  signal: AbortSignal,
): () => Promise<SeedDecision | null> {
  const { deps, belongsToCluster, seedVote } = context;
  const { clock } = deps.env;
  const list = new SeedList(context);
  const waitsForAllUntilMs = clock.now() + limits.seedStartWaitMs;
  return async () => {
    const waitsForAll = clock.now() < waitsForAllUntilMs;
    const round = await list.probe(signal);
    if (signal.aborted || belongsToCluster()) return null;
    const responses = markOtherSnapshots(round.responses, deps.options.initialEtcdData?.digest);
    const decision = seedVote
      ? evaluateMajority(
          { ...plan, vote: seedVote.candidate, seenMember: seedVote.seenMember, waitsForAll },
          responses,
        )
      : evaluateSeeds(plan, responses);
    if (decision.kind === 'attach') {
      await seedVote?.recordMember(decision.addresses[0] ?? '');
      return decision;
    }
    if (decision.kind === 'wait' && decision.needsOperator) return decision;
    if (round.doubt !== null) return round.doubt;
    if (decision.kind !== 'vote') return decision;
    await seedVote?.cast(decision.candidate);
    return null;
  };
}

/** Gives snapshots with another digest another description. */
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
