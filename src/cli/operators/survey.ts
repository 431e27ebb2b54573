import { ClusterError } from '../../base/index.ts';
import { parseUri } from '../../client/discovery/index.ts';
import type { Client, Health } from '../../client/index.ts';
import type { VerbContext } from '../verb.ts';

/** The timeout for each node. Nodes are queried in parallel. */
const askMs = 2000;

/** A node's response, or the reason why there was none. */
export type Answer =
  | { readonly kind: 'health'; readonly health: Health; readonly clock: ClockSeen | null }
  | { readonly kind: 'none'; readonly reason: string };

/**
 * How far the node's clock is ahead of the local one, and the uncertainty caused by network delay.
 */
export type ClockSeen = { readonly aheadMs: number; readonly withinMs: number };

/** The responses of all known nodes, by address. */
export type Survey = {
  /**
   * The most up-to-date response: the leader's, or that of the member with the highest commit
   * index.
   */
  readonly best: Health;
  readonly answers: ReadonlyMap<string, Answer>;
};

/** Runs `work` with a client that connects only to the node at `address`. */
export async function atNode<T>(
  context: VerbContext,
  address: string,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await context.connectTo(address, askMs);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** Limits discovery. Each round queries the members and replicas that the previous round named. */
const roundsMax = 8;

/**
 * Queries the health of every member and replica, following the addresses in the responses. Also
 * queries the addresses in the URI, because the first node to respond may have just joined and know
 * no others.
 *
 * @throws if no node responds.
 */
export async function survey(context: VerbContext): Promise<Survey> {
  const answer = await healthOf(await context.connect(), {});
  const { health: first } = answer;
  const answers = new Map<string, Answer>([[first.address, answer]]);
  for (let round = 0; round < roundsMax; round++) {
    const named = healthsOf(answers).flatMap(({ members, replicas }) => [
      ...members,
      ...(replicas ?? []),
    ]);
    const known = [...named.map(({ address }) => address), ...addressesIn(context.uri)];
    const unasked = new Set(known.filter((address) => !answers.has(address)));
    if (unasked.size === 0) break;
    const asked = [...unasked].map(
      async (address) => [address, await ask(context, address)] as const,
    );
    for (const [address, answer] of await Promise.all(asked)) answers.set(address, answer);
  }
  const members = healthsOf(answers).filter(({ replica }) => !replica);
  return { best: bestOf(members, first), answers };
}

function addressesIn(text: string): readonly string[] {
  const uri = parseUri(text);
  return uri.kind === 'uri' ? uri.addresses : [];
}

export const healthsOf = (answers: ReadonlyMap<string, Answer>): Health[] =>
  [...answers.values()].flatMap((answer) => (answer.kind === 'health' ? [answer.health] : []));

async function ask(context: VerbContext, address: string): Promise<Answer> {
  try {
    return await atNode(context, address, (client) => healthOf(client, { timeoutMs: askMs }));
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { kind: 'none', reason: shortReason(error, address) };
  }
}

async function healthOf(client: Client, options: { readonly timeoutMs?: number }) {
  const beganMs = Date.now();
  const health = await client.health(options);
  const withinMs = Math.abs(Date.now() - beganMs) / 2;
  const { clockMs } = health;
  const clock = clockMs === null ? null : { aheadMs: clockMs - beganMs - withinMs, withinMs };
  return { kind: 'health', health, clock } as const;
}

/** Strips prefixes that repeat the address, which is printed next to the reason. */
const shortReason = ({ message }: ClusterError, address: string): string =>
  message
    .replace(`Cannot reach ${address}: `, '')
    .replace(`${address} refused this client: `, '')
    .replace('Cannot get the node health: ', '');

function bestOf(healths: readonly Health[], first: Health): Health {
  const better = (a: Health, b: Health): Health => {
    if (a.term !== b.term) return a.term > b.term ? a : b;
    if ((a.role === 'leader') !== (b.role === 'leader')) return a.role === 'leader' ? a : b;
    return a.commitIndex >= b.commitIndex ? a : b;
  };
  const leading = healths.filter(({ role }) => role === 'leader');
  return (leading.length > 0 ? leading : healths).reduce(better, leading[0] ?? first);
}
