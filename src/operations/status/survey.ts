import type { Health } from '../../client/index.ts';

/** A node's response, or the reason why there was none. */
export type NodeResponse =
  | { readonly kind: 'health'; readonly health: Health; readonly clockOffset: ClockOffset | null }
  | {
      readonly kind: 'none';
      readonly reason: string;
      /** The node of another cluster that responded instead. */
      readonly foreignNodeHealth?: Health;
    };

export type HealthResponse = Extract<NodeResponse, { readonly kind: 'health' }>;

/**
 * How far the node's clock is ahead of the local one, and the uncertainty caused by network delay.
 */
export type ClockOffset = { readonly aheadMs: number; readonly uncertaintyMs: number };

/** How a survey reaches the nodes. */
export type NodeSource = {
  /** The addresses and the name by which the caller knows the cluster. */
  readonly given: readonly string[];
  readonly clusterName: string | null;
  /** Queries the node of the caller's own connection. */
  readonly queryFirst: () => Promise<HealthResponse>;
  readonly query: (address: string) => Promise<NodeResponse>;
  /** Returns the addresses behind one of `given`. */
  readonly resolve?: (name: string) => Promise<readonly string[]>;
};

/** The responses of all known nodes, by address. */
export type ClusterSurvey = {
  /**
   * The most up-to-date response: the leader's, or that of the member with the longest log in the
   * latest term.
   */
  readonly freshestHealth: Health;
  readonly responsesByAddress: ReadonlyMap<string, NodeResponse>;
  /** True if the command's own connection leads to a node of another cluster. */
  readonly isConnectedToOtherCluster?: boolean;
};

/**
 * The maximum number of discovery rounds. Each round queries the members and replicas that the
 * previous round named.
 */
const roundsMax = 8;

/**
 * Queries the health of every member and replica, following the addresses in the responses. Also
 * queries the addresses in the URI, because the first node to respond may have just joined and know
 * no others.
 *
 * @throws if no node responds.
 */
export async function surveyNodes(source: NodeSource): Promise<ClusterSurvey> {
  const answer = await source.queryFirst();
  const { health: first } = answer;
  const responses = new Map<string, NodeResponse>([[first.address, answer]]);
  const { given, clusterName } = source;
  const query = async (addresses: readonly string[]): Promise<boolean> => {
    const unqueried = new Set(addresses.filter((address) => !responses.has(address)));
    const queries = [...unqueried].map(
      async (address) => [address, await source.query(address)] as const,
    );
    for (const [address, answer] of await Promise.all(queries)) responses.set(address, answer);
    return unqueried.size > 0;
  };
  const queryNamed = async (): Promise<void> => {
    for (let round = 0; round < roundsMax; round++) {
      const named = collectHealth(
        toSurvey(first, responses, given, clusterName).responsesByAddress,
      ).flatMap(({ members, replicas }) => [...members, ...(replicas ?? [])]);
      if (!(await query([...named.map(({ address }) => address), ...given]))) return;
    }
  };
  await queryNamed();
  const isComplete = ({ emptySlots, role }: Health) => role === 'leader' && emptySlots.length === 0;
  if (!collectHealth(responses).some(isComplete)) {
    await Promise.all(given.map((name) => queryBehindName(source, name, responses)));
    await queryNamed();
  }
  return toSurvey(first, responses, given, clusterName);
}

/**
 * Adds the other nodes that respond at the addresses of a name. A connection to the name reaches only
 * one, although another may have the only data, or old data that keeps it from filling a slot.
 */
async function queryBehindName(
  source: NodeSource,
  name: string,
  responses: Map<string, NodeResponse>,
): Promise<void> {
  const queries = ((await source.resolve?.(name)) ?? [])
    .filter((address) => !responses.has(address))
    .map(async (address) => [address, await source.query(address)] as const);
  for (const [address, answer] of await Promise.all(queries)) {
    const knownIds = collectHealth(responses).map(({ nodeId }) => nodeId);
    if (answer.kind === 'health' && !knownIds.includes(answer.health.nodeId))
      responses.set(address, answer);
  }
}

/** Two clusters can have the same name, but never a common member. */
export const isSameCluster = (a: Health, b: Health): boolean =>
  a.clusterName === b.clusterName &&
  (a.members.length === 0 ||
    b.members.length === 0 ||
    a.members.some(({ id }) => b.members.some((other) => other.id === id)));

/**
 * Separates the responses of one cluster from those of others, which may have taken over an
 * address. It selects the cluster that has the most of the `given` addresses among its members,
 * then the one that responds at the most, and then that of the `first` response.
 */
export function toSurvey(
  first: Health,
  responses: ReadonlyMap<string, NodeResponse>,
  given: readonly string[],
  clusterName: string | null = null,
): ClusterSurvey {
  const healths = collectHealth(responses);
  const respondents = collectHealth(new Map([...responses].filter(([at]) => given.includes(at))));
  const countListed = ({ members }: Health): number =>
    given.filter((at) => members.some(({ address }) => address === at)).length;
  const countResponding = (health: Health): number =>
    respondents.filter((other) => isSameCluster(health, other)).length;
  const [anchor = first] = [first, ...healths]
    .filter((one) => one.members.length > 0 && (clusterName ?? one.clusterName) === one.clusterName)
    .sort((a, b) => countListed(b) - countListed(a) || countResponding(b) - countResponding(a));
  // The anchor may have an outdated list of members, so also accept nodes that a peer of it lists.
  const peers = healths.filter((one) => one.members.length > 0 && isSameCluster(anchor, one));
  const isOwn = (health: Health) => [anchor, ...peers].some((peer) => isSameCluster(peer, health));
  const responsesByAddress = new Map(
    [...responses].map(([address, answer]): [string, NodeResponse] => {
      if (answer.kind === 'none' || isOwn(answer.health)) return [address, answer];
      const { health: foreignNodeHealth } = answer;
      const reason = `a node of another cluster, "${foreignNodeHealth.clusterName}", responds at that address`;
      return [address, { kind: 'none', reason, foreignNodeHealth }];
    }),
  );
  const members = collectHealth(responsesByAddress).filter(({ replica }) => !replica);
  return {
    freshestHealth: mostUpToDate(members, isOwn(first) ? first : anchor),
    responsesByAddress,
    isConnectedToOtherCluster: !isOwn(first),
  };
}

export const collectHealth = (answers: ReadonlyMap<string, NodeResponse>): Health[] =>
  [...answers.values()].flatMap((answer) => (answer.kind === 'health' ? [answer.health] : []));

const getLastIndex = ({ commitIndex, members, nodeId }: Health): number =>
  Math.max(commitIndex, members.find(({ id }) => id === nodeId)?.matchedIndex ?? 0);

function mostUpToDate(healths: readonly Health[], first: Health): Health {
  const better = (a: Health, b: Health): Health => {
    // A node that was removed while it was down still lists itself, and may have the highest term. So
    // without a leader, the longer log has the newer members.
    if (a.role !== 'leader' && getLastIndex(a) !== getLastIndex(b))
      return getLastIndex(a) > getLastIndex(b) ? a : b;
    if (a.term !== b.term) return a.term > b.term ? a : b;
    return a.commitIndex >= b.commitIndex ? a : b;
  };
  const leading = healths.filter(({ role }) => role === 'leader');
  return (leading.length > 0 ? leading : healths).reduce(better, leading[0] ?? first);
}
