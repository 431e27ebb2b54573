// Helpers for querying other nodes as an ordinary client. Each query opens a connection and always
// closes it afterwards.
import { ClusterError, type NodeId } from '../../base/index.ts';
import type { Client, Health } from '../../client/index.ts';
import { getTimeoutScale } from '../node/index.ts';
import { type DialTarget, lookUp, toDialTargets } from './host-names.ts';
import type { InstanceDeps, NodeClientOptions } from './types.ts';

/** The addresses to query, and the timeouts. */
export type QueryTarget = Omit<NodeClientOptions, 'clusterName' | 'secret' | 'client'>;
type QueryDeps = Pick<InstanceDeps, 'env' | 'options' | 'patience'>;

/** Timeout for a node to report whether it knows a leader. */
const leaderProbeTimeoutMs = 1500;

/** Stretches a timeout for a cluster whose disks or links are slow. */
export const scaleTimeout = ({ options }: Pick<InstanceDeps, 'options'>, ms: number): number =>
  ms * getTimeoutScale(options.timing);

/** Like `scaleTimeout`, for a timeout that also grows with the node's `Patience`. */
export const stretchTimeout = (deps: QueryDeps, ms: number): number =>
  scaleTimeout(deps, ms) * (deps.patience?.factor ?? 1);

/** Runs `query` with a stretched timeout, which is longer next time if it expires. `address` is its only target, if any. */
export function withGrowingTimeout<T>(
  deps: QueryDeps,
  ms: number,
  query: (timeoutMs: number) => Promise<T>,
  address?: string,
): Promise<T> {
  const run = () => query(scaleTimeout(deps, ms) * (deps.patience?.getFactorFor(address) ?? 1));
  return deps.patience?.observe(run, address) ?? run();
}

const connect = (deps: QueryDeps, self: NodeId, target: QueryTarget): Promise<Client> =>
  connectAs(`doozerd ${self}`, deps, target);

/**
 * Connects with the current secret and falls back to the old one. During a secret rotation, nodes
 * that have not been restarted know only the old secret, or none while it is optional.
 */
export async function connectAs(
  client: string,
  { env, options }: QueryDeps,
  target: QueryTarget,
): Promise<Client> {
  const { clusterName, secrets } = options;
  const { rw, oldRw = '' } = secrets;
  try {
    return await env.connect({ clusterName, secret: rw, client, ...target });
  } catch (error) {
    const isRefused = error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED';
    if (!isRefused || (oldRw === '' && !secrets.isOptional)) throw error;
    return env.connect({ clusterName, secret: oldRw, client, ...target });
  }
}

async function queryAndClose<T>(client: Client, query: (client: Client) => Promise<T>): Promise<T> {
  try {
    return await query(client);
  } finally {
    await client.close();
  }
}

/** Runs `query` against any reachable node in `target.addresses`. */
export async function queryCluster<T>(
  deps: QueryDeps,
  self: NodeId,
  target: QueryTarget,
  query: (client: Client) => Promise<T>,
): Promise<T> {
  return queryAndClose(await connect(deps, self, target), query);
}

/** Runs `query` against the node at `target` only, without failing over to other members. */
export function queryNode<T>(
  deps: QueryDeps,
  self: NodeId,
  target: string | DialTarget,
  timeoutMs: number,
  signal: AbortSignal,
  query: (client: Client) => Promise<T>,
): Promise<T> {
  const timeouts = { openTimeoutMs: timeoutMs, connectTimeoutMs: timeoutMs, signal };
  const { address, via } = typeof target === 'string' ? { address: target } : target;
  const only = { addresses: [address], via, onlyThese: true, sessionLengthMs: null };
  return queryCluster(deps, self, { ...only, ...timeouts }, query);
}

/** Returns the health of the node at `address`, or `null` if it does not respond. */
export async function queryHealth(
  deps: QueryDeps,
  self: NodeId,
  address: string,
  signal: AbortSignal,
): Promise<Health | null> {
  const timeoutMs = scaleTimeout(deps, leaderProbeTimeoutMs);
  try {
    return await queryNode(deps, self, address, timeoutMs, signal, (client) =>
      client.admin.health({ timeoutMs }),
    );
  } catch (error) {
    if (error instanceof ClusterError) return null;
    throw error;
  }
}

/**
 * Runs `query` against a node that knows a leader. A partitioned node accepts connections too but
 * would stall the request, so all of `target.addresses` are probed in parallel and the first node
 * that reports a leader is used. A name stands for all of its addresses.
 *
 * @throws ERR_NO_LEADER if nodes responded but none knows a leader; otherwise ERR_WRONG_CLUSTER,
 * ERR_ACCESS_DENIED, or ERR_UNREACHABLE if no node responded.
 */
export async function queryWithLeader<T>(
  deps: QueryDeps,
  self: NodeId,
  target: QueryTarget,
  query: (client: Client) => Promise<T>,
): Promise<T> {
  const probes = target.addresses.map(async (address) =>
    keepFirstClient(
      toDialTargets(address, await lookUp(deps.env, address)).map(({ via }) =>
        withGrowingTimeout(deps, leaderProbeTimeoutMs, (timeoutMs) =>
          connectIfLeaderKnown(deps, self, { ...target, addresses: [address], via }, timeoutMs),
        ),
      ),
    ),
  );
  return queryAndClose(await keepFirstClient(probes), query);
}

/** Returns the client that connects first, and closes the others. */
async function keepFirstClient(probes: readonly Promise<Client>[]): Promise<Client> {
  const first = await Promise.any(probes).catch(throwMostInformative);
  for (const each of probes) {
    each.then(
      (client) => (client === first ? undefined : client.close()),
      () => {},
    );
  }
  return first;
}

async function connectIfLeaderKnown(
  deps: QueryDeps,
  self: NodeId,
  target: QueryTarget,
  timeoutMsMax: number,
): Promise<Client> {
  const { signal, openTimeoutMs = Number.POSITIVE_INFINITY } = target;
  const timeoutMs = Math.min(timeoutMsMax, openTimeoutMs);
  const timeouts = { openTimeoutMs: timeoutMs, connectTimeoutMs: timeoutMs };
  const client = await connect(deps, self, { ...target, ...timeouts });
  try {
    const { leader } = await client.admin.status({ timeoutMs, ...(signal && { signal }) });
    if (leader !== null) return client;
    throw new ClusterError('ERR_NO_LEADER', `${target.addresses.join()} knows no leader`);
  } catch (error) {
    await client.close();
    throw error;
  }
}

/**
 * Error codes, most informative first. Any of them is reported in preference to an unreachable
 * node.
 */
const errorPriority = ['ERR_NO_LEADER', 'ERR_WRONG_CLUSTER', 'ERR_ACCESS_DENIED'] as const;

function throwMostInformative(error: unknown): never {
  if (!(error instanceof AggregateError)) throw error;
  const errors: unknown[] = error.errors;
  const matches = errorPriority.map((code) =>
    errors.find((each) => each instanceof ClusterError && each.code === code),
  );
  const noAddressError = new ClusterError('ERR_UNREACHABLE', 'no address to connect to');
  throw matches.find((each) => each !== undefined) ?? errors[0] ?? noAddressError;
}
