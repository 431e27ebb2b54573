// Nodes that were all given one list: together they form one cluster, once.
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

/** What this node knows of itself and was told. */
type SeedPlan = {
  readonly nodeId: NodeId;
  /** host:port where others reach it. */
  readonly address: string;
  /** Sorted, each once. */
  readonly seeds: readonly string[];
};

/** An answer that is older may be overtaken. A process may stand still between hearing and doing. */
const freshMs = 5000;

/** Asks the nodes of the list until one takes this one in, or all of them let it found the cluster. */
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
    if (!mayFound()) return wait('for the cluster that this node has heard of');
    const isGood = () => world.clock.now() < startMs + freshMs;
    return { kind: 'found', permission: { isGood } } as const;
  };
  return discover(newcomer, look, signal);
}

/**
 * What a node without data does, given what all addresses of its list answered. Pure.
 *
 * - As soon as one belongs to the cluster: attach through it.
 * - Only when every address of the list but its own answered that it is empty and was given the same list, the
 *   lowest of the list founds. So whoever holds data is heard before anybody founds, and there is one founder.
 * - Else wait, and say for whom.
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
    return [`${address} (${answer === undefined ? 'not asked' : answer.error.message})`];
  });
  if (missing.length > 0) {
    return { kind: 'wait', why: `for ${missing.join(', ')}`, isWrong: false, isSilent: true };
  }
  if (own === null) {
    const list = seeds.join(',');
    return wait(`for a cluster to attach to: ${plan.address} is not in its own list ${list}`, true);
  }
  // All are there, empty, and of one mind.
  return own === seeds[0] ? { kind: 'found' } : wait(`for ${seeds[0]} to found the cluster`);
}

const belongs = (answer: Answer | undefined, self: NodeId): boolean =>
  answer?.kind === 'home' && answer.belongs && answer.nodeId !== self;

/** Which address of the list is this node's: the one it goes by, or where it met itself. */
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
      return `${address} refuses: ${message}; DOOZER_RWSECRET must be the same on all nodes`;
    }
    return code === 'ERR_WRONG_CLUSTER' ? `${address} refuses: ${message}` : null;
  }
  if (answer.nodeId === plan.nodeId) return null;
  const [ours, theirs] = [plan.seeds.join(','), answer.seeds.join(',')];
  if (ours === theirs) return null;
  const told = theirs === '' ? 'no -seed' : `-seed ${theirs}`;
  return `the lists differ: this node was given -seed ${ours}, ${address} was given ${told}`;
}

/** Fewer nodes than addresses: nobody knows then whether all were heard. */
function whyTwice(answers: ReadonlyMap<string, Answer>): string | null {
  const at = new Map<NodeId, string>();
  for (const [address, answer] of answers) {
    if (answer.kind !== 'home') continue;
    const other = at.get(answer.nodeId);
    if (other !== undefined) return `${other} and ${address} in the list of -seed are one node`;
    at.set(answer.nodeId, address);
  }
  return null;
}
