// Dials the nodes of a survey from this machine.
import { lookup } from 'node:dns/promises';
import { ClusterError } from '../../../base/index.ts';
import { parseUri } from '../../../client/discovery/index.ts';
import type { Client } from '../../../client/index.ts';
import {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  stripHostBrackets,
} from '../../../io/system/index.ts';
import {
  type ClusterSurvey,
  type HealthResponse,
  type NodeResponse,
  type NodeSource,
  surveyNodes,
} from '../../../operations/status/survey.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';

/** The timeout for each node. Nodes are queried in parallel. */
const queryTimeoutMs = 2000;

/** TCP, TLS, the upgrade, the hello and a ping, each of which may be slower than the one that was measured. */
const roundTripsPerConnection = 8;

/** The timeout for each node, for the commands that have measured their distance from the cluster. */
const timeoutMsByContext = new WeakMap<CommandContext, number>();

const getTimeoutMs = (context: CommandContext): number =>
  timeoutMsByContext.get(context) ?? queryTimeoutMs;

/** Queries the node of the command's own connection. Later connections allow for that round trip. */
export async function queryConnectedNode(context: CommandContext): Promise<HealthResponse> {
  const client = await context.connect();
  const startMs = performance.now();
  const answer = await queryHealth(client, {});
  const roundTripMs = Math.ceil(performance.now() - startMs);
  timeoutMsByContext.set(context, Math.max(queryTimeoutMs, roundTripsPerConnection * roundTripMs));
  return answer;
}

/** Runs `work` with a client that connects only to the node at `address`. */
export async function withNodeClient<T>(
  context: CommandContext,
  address: string,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  await using client = await context.connectTo(address, getTimeoutMs(context));
  return await work(client);
}

/**
 * Like `surveyCluster`, for a command whose result covers all members.
 *
 * @throws CliError if no responding node knows the members, as while it joins.
 */
export async function surveyMembers(context: CommandContext): Promise<ClusterSurvey> {
  const survey = await surveyCluster(context);
  const { address, members } = survey.freshestHealth;
  if (members.length > 0) return survey;
  throw new CliError(
    `Error: cannot list the members: the node at ${address} has not received its data yet; retry, or give the address of another node`,
  );
}

export async function queryNode(context: CommandContext, address: string): Promise<NodeResponse> {
  try {
    return await withNodeClient(context, address, (client) =>
      queryHealth(client, { timeoutMs: getTimeoutMs(context) }),
    );
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { kind: 'none', reason: shortReason(error, address) };
  }
}

async function queryHealth(client: Client, options: { readonly timeoutMs?: number }) {
  const startMs = Date.now();
  const health = await client.admin.health(options);
  const uncertaintyMs = Math.abs(Date.now() - startMs) / 2;
  const { clockMs } = health;
  const clockOffset =
    clockMs === null ? null : { aheadMs: clockMs - startMs - uncertaintyMs, uncertaintyMs };
  return { kind: 'health', health, clockOffset } as const;
}

/** Strips prefixes that repeat the address, which is printed next to the reason. */
const shortReason = ({ message }: ClusterError, address: string): string =>
  message
    .replace(`Cannot reach ${address}: `, '')
    .replace(`${address} refused this client: `, '')
    .replace('Cannot get the node health: ', '');

export function createNodeSource(context: CommandContext): NodeSource {
  const uri = parseUri(context.uri);
  const { addresses: given = [], clusterName = null } = uri.kind === 'uri' ? uri : {};
  return {
    given,
    clusterName,
    queryFirst: () => queryConnectedNode(context),
    query: (address) => queryNode(context, address),
    resolve,
  };
}

async function resolve(name: string): Promise<string[]> {
  const found = await lookup(stripHostBrackets(getAddressHost(name)), { all: true }).catch(
    () => [],
  );
  return found.map(({ address }) => formatHostPort(address, getAddressPort(name)));
}

export const surveyCluster = (context: CommandContext): Promise<ClusterSurvey> =>
  surveyNodes(createNodeSource(context));
