// The rule by which a majority of the seeds bootstrap a cluster. A seed votes once, for a lower
// address, and can then never bootstrap. Its vote passes on the votes that it has received. The votes
// thus form disjoint trees, of which at most one contains a majority.
import { majority } from '../../../../base/index.ts';
import { loadingReason } from '../../types.ts';
import { type DiscoveryResponse, waitDecision } from '../discovery.ts';
import {
  evaluateSeeds,
  findDuplicateNode,
  findOwnEntry,
  type SeedDecision,
  type SeedPlan,
  waitForMissingSnapshot,
} from './unanimous.ts';

type MajorityPlan = SeedPlan & {
  /** The seed for which this node has voted, or an empty string. */
  readonly vote: string;
  /** A seed that belonged to a cluster earlier, or an empty string. */
  readonly seenMember: string;
  /** True while a seed that does not respond may just be starting. */
  readonly waitsForAll: boolean;
};

type Responses = ReadonlyMap<string, DiscoveryResponse>;
type EmptySeed = Pick<MajorityPlan, 'vote' | 'etcdSnapshot'>;

/** Like `evaluateSeeds`, which decides unless a majority of the seeds could start a cluster. Pure. */
export function evaluateMajority(
  plan: MajorityPlan,
  responses: Responses,
): SeedDecision | { readonly kind: 'vote'; readonly candidate: string } {
  const fallback = evaluateSeeds(plan, responses);
  const own = findOwnEntry(plan, responses);
  const errors = [...responses.values()].flatMap((it) => (it.kind === 'failed' ? it.error : []));
  if (own === null || findDuplicateNode(plan, responses) || (plan.waitsForAll && errors.length > 0))
    return fallback;
  const mayHaveCluster =
    fallback.kind === 'attach' ||
    (fallback.kind === 'wait' && fallback.needsOperator) ||
    errors.some(({ message }) => message.includes(loadingReason));
  // Only a restore shows that the operator wants to replace an existing cluster.
  if (mayHaveCluster && plan.etcdSnapshot === undefined) return fallback;
  if (plan.seenMember && errors.length > 0 && plan.etcdSnapshot === undefined)
    return waitDecision(
      `for the cluster to which ${plan.seenMember} belonged; start that member, which may have the only copy of the data`,
    );
  const present = listEmptySeeds(plan, responses, mayHaveCluster).set(own, plan);
  const quorum = majority(plan.seeds.length);
  if (present.size < quorum) return fallback;

  const chosen = followVotes(present, own);
  if (chosen !== own) {
    if (present.has(chosen)) return waitDecision(`for ${chosen} to bootstrap the cluster`);
    if (fallback.kind === 'attach') return fallback;
    return waitDecision(
      `for ${chosen}, which was chosen to bootstrap the cluster; start it with that address, or stop all members and create their data directories again`,
    );
  }
  const candidate = plan.seeds.find((seed) => hasDataOf(present.get(seed), plan)) ?? own;
  if (candidate !== own) return { kind: 'vote', candidate };
  const missingSnapshot = waitForMissingSnapshot(plan, responses);
  if (missingSnapshot !== null && plan.etcdSnapshot === undefined) return missingSnapshot;
  const undecided = [...present.keys()].filter((seed) => followVotes(present, seed) !== own);
  if (present.size - undecided.length < quorum)
    return waitDecision(
      `for ${undecided.join(', ')} to agree that this node bootstraps the cluster`,
    );
  return { kind: 'bootstrap', absentSeeds: plan.seeds.filter((seed) => !present.has(seed)) };
}

/** Returns true if `seed` loses no restored snapshot by joining a cluster that `candidate` starts. */
const hasDataOf = (candidate: EmptySeed | undefined, { etcdSnapshot }: EmptySeed): boolean =>
  candidate !== undefined &&
  (etcdSnapshot === undefined || etcdSnapshot === candidate.etcdSnapshot);

function listEmptySeeds(
  plan: MajorityPlan,
  responses: Responses,
  needsSameSnapshot: boolean,
): Map<string, EmptySeed> {
  const seedsByAddress = new Map<string, EmptySeed>();
  for (const [address, response] of responses) {
    if (response.kind === 'failed' || response.belongsToCluster) continue;
    if (response.seeds.join() !== plan.seeds.join()) continue;
    // A node that does not vote waits for the lowest address.
    const { etcdSnapshot, seedVote: vote = plan.seeds[0] ?? '' } = response;
    const seed = { etcdSnapshot, vote };
    if (hasDataOf(seed, plan) || (!needsSameSnapshot && hasDataOf(plan, seed)))
      seedsByAddress.set(address, seed);
  }
  return seedsByAddress;
}

function followVotes(present: ReadonlyMap<string, EmptySeed>, seed: string): string {
  const vote = present.get(seed)?.vote;
  return vote && vote < seed ? followVotes(present, vote) : seed;
}
