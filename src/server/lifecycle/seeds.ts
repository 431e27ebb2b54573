// Discovery through seeds: nodes that share one seed list bootstrap exactly one cluster.
import type { NodeId } from '../../base/index.ts';
import {
  type Answer,
  askAll,
  discover,
  type FoundingPermission,
  type Newcomer,
  throwIfAborted,
  type Verdict,
  wait,
} from './discovery.ts';

type SeedPlan = {
  readonly nodeId: NodeId;
  /** The advertised address (host:port). */
  readonly address: string;
  /** Sorted, without duplicates. */
  readonly seeds: readonly string[];
};

/**
 * Responses older than this may be stale, because the process can be paused between receiving them
 * and acting on them.
 */
const freshMs = 5000;

/**
 * Polls the seeds until this node has joined a cluster, or all of them allow it to bootstrap one.
 */
export function discoverBySeeds(
  newcomer: Newcomer,
  signal: AbortSignal,
): Promise<FoundingPermission | null> {
  const { life, nodeId, belongs, mayFound } = newcomer;
  const { world, address, options } = life;
  const { seeds = [] } = options;
  const others = seeds.filter((seed) => seed !== address.toLowerCase());
  const look = async () => {
    const startMs = world.clock.now();
    const answers = await askAll(newcomer, others, signal);
    throwIfAborted(signal);
    if (belongs()) return { kind: 'belongs' } as const;
    const verdict = judgeSeeds({ nodeId, address, seeds }, answers);
    if (verdict.kind !== 'found') return verdict;
    if (!mayFound()) return wait('for the cluster that has already contacted this node');
    const isGood = () => world.clock.now() < startMs + freshMs;
    return { kind: 'found', permission: { isGood } } as const;
  };
  return discover(newcomer, look, signal);
}

/**
 * Decides what an empty node does, given the responses of its seeds. Pure.
 *
 * - If any seed belongs to the cluster, attach through it.
 * - If every other seed is empty and has the same list, the lowest address bootstraps. Any node
 *   with data is therefore seen first, and only one node bootstraps.
 * - Otherwise wait, and report for which nodes.
 */
export function judgeSeeds(
  plan: SeedPlan,
  answers: ReadonlyMap<string, Answer>,
): Verdict | { readonly kind: 'found' } {
  const { seeds } = plan;
  const through = seeds.filter((address) => belongs(answers.get(address), plan.nodeId));
  if (through.length > 0) return { kind: 'attach', through };
  const wrong = seeds.map((address) => whyWrong(plan, address, answers.get(address)));
  const whyNot = wrong.find((why) => why !== null) ?? whyTwice(answers);
  if (whyNot !== null) return wait(whyNot, true);
  const own = ownEntry(plan, answers);
  const missing = seeds.flatMap((address) => {
    const answer = answers.get(address);
    if (address === own || answer?.kind === 'home') return [];
    return [`${address} (${answer === undefined ? 'not queried' : answer.error.message})`];
  });
  if (missing.length > 0) {
    return { kind: 'wait', why: `for ${missing.join(', ')}`, isWrong: false, isSilent: true };
  }
  if (own === null) {
    const list = seeds.join(',');
    return wait(
      `for a cluster to attach to: ${plan.address} is not in its own seed list ${list}`,
      true,
    );
  }
  // All seeds responded, are empty and have the same list.
  return own === seeds[0] ? { kind: 'found' } : wait(`for ${seeds[0]} to bootstrap the cluster`);
}

const belongs = (answer: Answer | undefined, self: NodeId): boolean =>
  answer?.kind === 'home' && answer.belongs && answer.nodeId !== self;

/**
 * Returns this node's entry in the seed list: its advertised address, or an address at which it
 * reached itself.
 */
function ownEntry(plan: SeedPlan, answers: ReadonlyMap<string, Answer>): string | null {
  const { seeds, address, nodeId } = plan;
  const mine = address.toLowerCase();
  const isSelf = (answer: Answer | undefined) =>
    answer?.kind === 'home' && answer.nodeId === nodeId;
  return seeds.find((seed) => seed === mine || isSelf(answers.get(seed))) ?? null;
}

function whyWrong(plan: SeedPlan, address: string, answer: Answer | undefined): string | null {
  if (answer === undefined) return null;
  if (answer.kind === 'failed') {
    const { code, message } = answer.error;
    if (code === 'ERR_ACCESS_DENIED') {
      return `${address} rejected this node: ${message}; DOOZER_RWSECRET must be the same on all nodes`;
    }
    return code === 'ERR_WRONG_CLUSTER' ? `${address} rejected this node: ${message}` : null;
  }
  if (answer.nodeId === plan.nodeId) return null;
  const [ours, theirs] = [plan.seeds.join(','), answer.seeds.join(',')];
  if (ours === theirs) return null;
  const told = theirs === '' ? 'no -seed' : `-seed ${theirs}`;
  return `the seed lists differ: this node was given -seed ${ours}, ${address} was given ${told}`;
}

/**
 * Detects two addresses that reach the same node. Another node may then be missing from the
 * responses.
 */
function whyTwice(answers: ReadonlyMap<string, Answer>): string | null {
  const at = new Map<NodeId, string>();
  for (const [address, answer] of answers) {
    if (answer.kind !== 'home') continue;
    const other = at.get(answer.nodeId);
    if (other !== undefined) return `${other} and ${address} in the -seed list are the same node`;
    at.set(answer.nodeId, address);
  }
  return null;
}
