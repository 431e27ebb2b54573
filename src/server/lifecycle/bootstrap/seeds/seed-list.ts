// Without --seed-count, each seed must stand for exactly one node. A node that reaches itself at a
// seed has not shown that, because a name or a load balancer may lead the next caller to another node.
import { getAdvice, isLoopback, limits, must } from '../../../../base/index.ts';
import { lookUp, toDialTargets } from '../../host-names.ts';
import {
  type DiscoveryContext,
  type DiscoveryDecision,
  type DiscoveryResponse,
  probeNode,
  waitDecision,
} from '../discovery.ts';

type SeedProbe = {
  readonly seed: string;
  readonly resolved: readonly string[];
  readonly responses: readonly DiscoveryResponse[];
};

export type SeedListRound = {
  /** The most significant response for each seed that was queried. */
  readonly responses: ReadonlyMap<string, DiscoveryResponse>;
  /** Set if a seed may stand for several nodes. This node may then only join. */
  readonly doubt: DiscoveryDecision | null;
};

/** The evidence that a sole node behind NAT or a Service shares with the first one behind a balancer. */
const indirectSeed = 'may lead to other nodes';

/** Queries all addresses of each seed. */
export class SeedList {
  readonly #context: DiscoveryContext;
  /** Why the only seed is not just this node. Later answers may be partial, so it is never cleared. */
  #soleSeedEvidence: string | null = null;
  #reachesItselfSinceMs: number | null = null;

  constructor(context: DiscoveryContext) {
    this.#context = context;
  }

  async probe(signal: AbortSignal): Promise<SeedListRound> {
    const { seeds = [] } = this.#context.deps.options;
    const queried = seeds.filter((seed) => seeds.length === 1 || seed !== this.#advertised);
    const probes = (await Promise.all(queried.map((seed) => this.#probeSeed(seed, signal)))).filter(
      ({ responses }) => responses.length > 0,
    );
    return {
      responses: new Map(probes.map(({ seed, responses }) => [seed, this.#select(responses)])),
      doubt: this.#findDoubt(probes, seeds),
    };
  }

  get #advertised(): string {
    return this.#context.deps.address.toLowerCase();
  }

  async #probeSeed(seed: string, signal: AbortSignal): Promise<SeedProbe> {
    const { env } = this.#context.deps;
    const resolved = await lookUp(env, seed);
    // Even the advertised address may be shared, unless it leads only to this node's socket.
    const isKnown =
      seed === this.#advertised &&
      this.#soleSeedEvidence === null &&
      resolved.every((at) => env.network?.isListenAddress(at) ?? true);
    const targets = isKnown ? [] : toDialTargets(seed, resolved);
    const responses = await Promise.all(targets.map((to) => probeNode(this.#context, to, signal)));
    return { seed, resolved, responses };
  }

  readonly #isSelf = (response: DiscoveryResponse): boolean =>
    response.kind === 'responded' && response.nodeId === this.#context.nodeId;

  /** Prefers a member, then a rejection, then this node, then any node. */
  #select(responses: readonly DiscoveryResponse[]): DiscoveryResponse {
    const selected =
      responses.find((it) => it.kind === 'responded' && it.belongsToCluster) ??
      responses.find(isRejection) ??
      responses.find(this.#isSelf) ??
      responses.find((it) => it.kind === 'responded');
    return must(selected ?? responses[0], 'a queried seed has a response');
  }

  #findDoubt(probes: readonly SeedProbe[], seeds: readonly string[]): DiscoveryDecision | null {
    const { clock, network } = this.#context.deps.env;
    const [first] = probes;
    if (seeds.length === 1 && first) this.#soleSeedEvidence ??= this.#examineSoleSeed(first);
    const own = probes.find(
      (it) => it.seed === this.#advertised || it.responses.some(this.#isSelf),
    );
    const sinceMs = this.#reachesItselfSinceMs ?? clock.now();
    this.#reachesItselfSinceMs = own?.resolved.length ? sinceMs : null;

    const shared = probes.find(({ responses }) => countNodes(responses) > 1);
    if (shared) return this.#askForCount(shared.seed, 'leads to several nodes');
    if (own === undefined || network === undefined) return null;
    const { seed, resolved } = own;
    if (resolved.length === 0) return waitDecision(`for ${seed} to resolve`);
    if (this.#soleSeedEvidence !== null) return this.#askForCount(seed, this.#soleSeedEvidence);
    const isSettled =
      clock.now() - sinceMs >= limits.seedSettleMs ||
      isLoopback(seed.slice(0, seed.lastIndexOf(':')));
    return isSettled || seed !== seeds[0]
      ? null
      : waitDecision(`to confirm that ${seed} leads only to this node`);
  }

  #examineSoleSeed({ seed, resolved, responses }: SeedProbe): string | null {
    const { network } = this.#context.deps.env;
    if (responses.some((it) => (it.kind === 'responded' ? !this.#isSelf(it) : isRejection(it))))
      return 'leads to several nodes';
    // With --advertise, the operator has stated that the seed is this node.
    if (network === undefined || resolved.length === 0 || seed === this.#advertised) return null;
    if (!resolved.includes(this.#advertised) && !resolved.some(network.isListenAddress))
      return `${indirectSeed}, because ${resolved[0]} is not the address of this node`;
    const other = resolved.find((at) => at !== this.#advertised && !network.isOnThisMachine(at));
    return other === undefined ? null : `also resolves to ${other}`;
  }

  #askForCount(seed: string, evidence: string): DiscoveryDecision {
    const flag = getAdvice(this.#context.deps.options.program).option('seed-count');
    const alone = evidence.startsWith(indirectSeed)
      ? `; use ${flag} 1 only if this node is meant to be the whole cluster, and that cluster has never run`
      : '';
    return waitDecision(
      `the seed ${seed} ${evidence}, and no member of a cluster responds there; to bootstrap one, set ${flag} on every node to the number of initial voters${alone}`,
      true,
    );
  }
}

const isRejection = (response: DiscoveryResponse): boolean =>
  response.kind === 'failed' &&
  (response.error.code === 'ERR_ACCESS_DENIED' || response.error.code === 'ERR_WRONG_CLUSTER');

const countNodes = (responses: readonly DiscoveryResponse[]): number =>
  new Set(responses.flatMap((it) => (it.kind === 'responded' ? it.nodeId : []))).size;
