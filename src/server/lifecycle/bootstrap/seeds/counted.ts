// The rule by which the nodes behind a name bootstrap one cluster (--seed-count). They may see different
// parts of the name, so each votes for the lowest id that it has found, and a node bootstraps only with
// the votes of all nodes that it knows of. Two groups that share a node can thus never both bootstrap.
import { getAdvice, type NodeId } from '../../../../base/index.ts';
import type { SeedReport } from '../../../../protocol/native/index.ts';
import { type DiscoveryDecision, type DiscoveryResponse, waitDecision } from '../discovery.ts';
import {
  findMisconfiguration,
  type SeedPlan,
  waitForBootstrap,
  waitForNodes,
} from './unanimous.ts';

export type FoundNode = SeedReport & { readonly nodeId: NodeId };
export type Candidate = Pick<FoundNode, 'address' | 'nodeId'>;

export type CountedPlan = SeedPlan & {
  readonly seedCount: number;
  readonly vote: Candidate | null;
  /** An address at which a member once responded, or an empty string. */
  readonly seenMember: string;
};

type Responses = ReadonlyMap<string, DiscoveryResponse>;

/** Returns the distinct nodes that responded, ordered by id. */
export function listFoundNodes(responses: Responses): FoundNode[] {
  const nodeById = new Map<NodeId, FoundNode>();
  for (const it of responses.values()) {
    if (it.kind === 'responded' && it.seedReport)
      nodeById.set(it.nodeId, { ...it.seedReport, nodeId: it.nodeId });
  }
  return [...nodeById.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
}

/**
 * Returns why the empty nodes that responded may not be all nodes, or `null` if they are enough and
 * agree on their list. Pure.
 */
export function findGap(plan: CountedPlan, responses: Responses): DiscoveryDecision | null {
  const nodes = listFoundNodes(responses);
  const silent: string[] = [];
  for (const [address, response] of responses) {
    const problem = findMisconfiguration(plan, address, response);
    if (problem !== null) return waitDecision(problem, true);
    if (response.kind === 'failed')
      silent.push(`${address} (${response.error.message}${explainWait(plan, address)})`);
  }
  if (silent.length > 0) return waitForNodes(`for ${silent.join(', ')}`);
  for (const { address, nodeId } of nodes) {
    const there = responses.get(address);
    if (there?.kind !== 'responded' || there.nodeId !== nodeId)
      return waitDecision(
        `for node ${nodeId} to respond at its advertised address ${address}, which no other node may share`,
      );
  }
  const list = formatList(nodes.map(({ address }) => address));
  if (nodes.length < plan.seedCount) {
    const flag = getAdvice(plan.program).option('seed-count');
    return waitForNodes(
      `for more nodes at ${plan.seeds.join(',')}: ${flag} is ${plan.seedCount}, but this node has found only ${list}`,
    );
  }
  const other = nodes.find((it) => it.nodeId !== plan.nodeId && formatList(it.nodes) !== list);
  if (other === undefined) return null;
  return waitDecision(
    `for the nodes to agree on their list: this node reaches ${list}, and ${other.address} reaches ${formatList(other.nodes) || 'none'}`,
  );
}

/** Decides the next step of a node whose list `nodes` has had no gap for a while. Pure. */
export function evaluateVotes(
  { hasBackup, nodeId, vote }: CountedPlan,
  nodes: readonly FoundNode[],
):
  | DiscoveryDecision
  | { readonly kind: 'bootstrap' }
  | { readonly kind: 'vote'; readonly candidate: Candidate } {
  const [lowest, ...others] = nodes;
  if (lowest === undefined || lowest.nodeId === nodeId) {
    const undecided = others.filter((it) => it.vote !== nodeId || !it.isSettled);
    if (undecided.length === 0) return { kind: 'bootstrap' };
    return waitDecision(
      `for ${formatList(undecided.map(({ address }) => address))} to agree that this node bootstraps the cluster`,
    );
  }
  // The earlier candidate can still use this node's vote until it has voted itself.
  const isBound = others.some((it) => it.nodeId === vote?.nodeId && it.vote !== lowest.nodeId);
  if (!isBound && vote?.nodeId !== lowest.nodeId) return { kind: 'vote', candidate: lowest };
  return waitForBootstrap(lowest.address, hasBackup);
}

function explainWait({ seenMember, vote }: CountedPlan, address: string): string {
  if (address !== seenMember && address !== vote?.address) return '';
  const role = address === seenMember ? 'belonged to' : 'was chosen to bootstrap';
  return `; it ${role} the cluster, so start it, or if it is permanently lost, restart this node with a new data directory`;
}

const formatList = (addresses: readonly string[]): string => addresses.toSorted().join(', ');
