import { limits, parseNodeId } from '../../../../base/index.ts';
import type { SeedReport } from '../../../../protocol/native/index.ts';
import type { SeedVote } from '../../../wal/index.ts';
import { lookUp } from '../../host-names.ts';
import type { InstanceDeps } from '../../types.ts';
import {
  type DiscoveryContext,
  type DiscoveryDecision,
  type DiscoveryResponse,
  probeNode,
  waitDecision,
} from '../discovery.ts';
import { type Candidate, evaluateVotes, findGap, listFoundNodes } from './counted.ts';
import { KnownAddresses } from './known-addresses.ts';
import { type SeedDecision, type SeedPlan, waitForNodes } from './unanimous.ts';

type Responses = ReadonlyMap<string, DiscoveryResponse>;

/** In each round, every node connects to every other. */
const settlingPollMsMax = 2000;

/** Finds the nodes behind the seeds of a node with --seed-count, and applies the rule of `counted.ts`. */
export class SeedGroup {
  readonly #deps: InstanceDeps;
  readonly #count: number;
  /** Absent on an in-memory node. */
  readonly #stored: SeedVote | undefined;
  readonly #known = new KnownAddresses();
  #vote: Candidate | null;
  #seenMember: string;
  #reachedAddresses: readonly string[] = [];
  /** The ids in the list, and since when it has had no gap. */
  #complete: { readonly ids: string; readonly sinceMs: number } | null = null;
  #isSettled = false;

  constructor(deps: InstanceDeps, count: number, stored: SeedVote | undefined) {
    this.#deps = deps;
    this.#count = count;
    this.#stored = stored;
    const [id = '', address = ''] = (stored?.candidate ?? '').split(' ');
    const nodeId = parseNodeId(id);
    this.#vote = nodeId === null ? null : { nodeId, address };
    this.#seenMember = stored?.seenMember ?? '';
  }

  /** The discovery state that this node includes in its `home` reply. */
  get report(): SeedReport {
    return {
      address: this.#deps.address,
      count: this.#count,
      nodes: this.#reachedAddresses,
      isSettled: this.#isSettled,
      vote: this.#vote?.nodeId ?? null,
    };
  }

  /** Runs one round of lookups and queries. Returns `null` if the node has voted. */
  async poll(
    context: DiscoveryContext,
    seedPlan: SeedPlan,
    signal: AbortSignal,
  ): Promise<SeedDecision | null> {
    const { seeds } = seedPlan;
    const answers = await Promise.all(seeds.map((seed) => this.#resolve(seed)));
    const responses = await this.#probe(context, signal);
    const nodes = listFoundNodes(responses);
    const history = { vote: this.#vote, seenMember: this.#seenMember };
    const plan = { ...seedPlan, ...history, seedCount: this.#count };
    const unresolved = seeds.filter((_, i) => answers[i]?.length === 0);
    const gap =
      this.#findMembers(responses) ?? this.#checkLookups(unresolved) ?? findGap(plan, responses);
    if (gap !== null) {
      [this.#complete, this.#isSettled] = [null, false];
      if (gap.kind === 'attach') await this.#recordMember(gap.addresses[0] ?? '');
      return gap;
    }
    // Answers that omit a known node may omit others too, which later ones can reveal.
    const listed = new Map([...responses].filter(([at]) => answers.flat().includes(at)));
    const isPartial = listFoundNodes(listed).length < nodes.length;
    const settleMs = isPartial ? limits.seedMemoryMs : limits.seedSettleMs;
    const [ids, nowMs] = [nodes.map(({ nodeId }) => nodeId).join(), this.#deps.env.clock.now()];
    if (this.#complete?.ids !== ids) this.#complete = { ids, sinceMs: nowMs };
    this.#isSettled = nowMs - this.#complete.sinceMs >= settleMs;
    if (!this.#isSettled) {
      const reason = `until no further node has appeared for ${settleMs / 1000} s`;
      const pauseMs = Math.min(settleMs / 2, settlingPollMsMax);
      return { kind: 'wait', reason, needsOperator: false, pauseMs };
    }
    const decision = evaluateVotes(plan, nodes);
    if (decision.kind !== 'vote') return decision;
    await this.#castVote(decision.candidate);
    return null;
  }

  async #resolve(seed: string): Promise<readonly string[]> {
    const { env } = this.#deps;
    const resolved = await lookUp(env, seed);
    for (const address of resolved) this.#known.add(address, env.clock.now(), seed);
    return resolved;
  }

  /** Returns the response of each address that must respond, including this node's own. */
  async #probe(context: DiscoveryContext, signal: AbortSignal): Promise<Responses> {
    const { address: own, env, options } = this.#deps;
    const known = this.#known;
    known.evictUnlisted(env.clock.now());
    // Silence does not show that these two nodes have no cluster.
    for (const address of [this.#seenMember, this.#vote?.address])
      if (address) known.add(address, env.clock.now());
    const queries = known
      .listTargets()
      .filter(({ address, via = address }) => via !== own)
      .map(async (to) => [to.via ?? to.address, await probeNode(context, to, signal)] as const);
    const responses = new Map(await Promise.all(queries)).set(own, {
      kind: 'responded',
      nodeId: context.nodeId,
      belongsToCluster: false,
      seeds: options.seeds ?? [],
      seedReport: this.report,
    });
    const nodes = listFoundNodes(responses);
    this.#reachedAddresses = nodes.slice(0, limits.seedAddressesMax).map(({ address }) => address);
    for (const node of nodes) {
      for (const address of [node.address, ...node.nodes]) known.add(address, env.clock.now());
      // The candidate may have moved.
      if (node.nodeId === this.#vote?.nodeId) await this.#castVote(node);
    }
    return new Map([...responses].filter(([at]) => !known.isInUnusedFamily(at, responses)));
  }

  #findMembers(responses: Responses): DiscoveryDecision | null {
    const addresses = [...responses].flatMap(([address, it]) =>
      it.kind === 'responded' && it.belongsToCluster ? (it.seedReport?.address ?? address) : [],
    );
    if (addresses.length === 0) return null;
    // The certificate of a member that reports no address may be valid only for the seed.
    const { seeds = [] } = this.#deps.options;
    return { kind: 'attach', addresses: [...new Set([...addresses, ...seeds])] };
  }

  #checkLookups(unresolved: readonly string[]): DiscoveryDecision | null {
    if (unresolved.length > 0) return waitForNodes(`for ${unresolved.join(', ')} to resolve`);
    if (!this.#known.isFull) return null;
    return waitDecision(
      `the seeds lead to ${limits.seedAddressesMax} or more addresses; use a name that lists only the nodes of this cluster`,
      true,
    );
  }

  async #castVote({ address, nodeId }: Candidate): Promise<void> {
    if (nodeId === this.#vote?.nodeId && address === this.#vote.address) return;
    await this.#stored?.replace(`${nodeId} ${address}`);
    this.#vote = { nodeId, address };
  }

  async #recordMember(address: string): Promise<void> {
    this.#seenMember ||= address;
    await this.#stored?.recordMember(address);
  }
}
