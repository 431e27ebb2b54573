// Discovery through a boot cluster: an empty node either finds its cluster there or bootstraps it.
import { ClusterError, errorMessage, type NodeId } from '../../../base/index.ts';
import {
  type BootRecord,
  type BootRecords,
  parseUri,
  readBootRecords,
} from '../../../client/discovery/index.ts';
import type { Client } from '../../../client/index.ts';
import type { TlsFiles } from '../../../io/interfaces/index.ts';
import { stretchTimeout, withGrowingTimeout } from '../query.ts';
import type { InstanceOptions } from '../types.ts';
import { claimBootstrap } from './claim.ts';
import {
  type BootstrapPermission,
  type DiscoveryContext,
  type DiscoveryDecision,
  type DiscoveryResponse,
  type DiscoveryResult,
  discover,
  probeNodes,
  throwIfAborted,
  waitDecision,
} from './discovery.ts';

/** Connection settings for the boot cluster. */
export type BootCluster = {
  readonly addresses: readonly string[];
  readonly secret: string;
  readonly tls?: false | TlsFiles;
};

type BootPlan = {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly clusterName: string;
  /** True if the node already belongs to a cluster and only needs the addresses of its members. */
  readonly attachOnly: boolean;
};

type BootDecision =
  | DiscoveryDecision
  /** This node already holds the right to bootstrap. */
  | { readonly kind: 'bootstrap' }
  | { readonly kind: 'claim'; readonly staleEntries: readonly BootRecord[] };

const connectTimeoutMs = 3000;
/** A discovery round that took longer than this is repeated, because its responses may be stale. */
const responseAgeMsMax = 5000;

/**
 * Polls the boot cluster until this node has joined a cluster (returns `null`) or may bootstrap
 * one. Keeps retrying while the boot cluster is unreachable.
 *
 * @throws ERR_ACCESS_DENIED;
 * ERR_CANCELLED.
 */
export async function discoverByBootCluster(
  context: DiscoveryContext,
  boot: BootCluster,
  attachOnly: boolean,
  signal: AbortSignal,
): Promise<BootstrapPermission | null> {
  const { deps, nodeId } = context;
  const identity = { signal, client: `doozerd ${nodeId}` };
  let client = null as Client | null;
  const poll = async (): Promise<DiscoveryResult> => {
    try {
      client ??= await withGrowingTimeout(deps, connectTimeoutMs, (openTimeoutMs) =>
        deps.env.connect({ ...boot, ...identity, openTimeoutMs }),
      );
      return await pollBootCluster(client, context, attachOnly, signal);
    } catch (error) {
      throwIfAborted(signal);
      if (!isTransient(error)) throw toBootClusterError(boot, error);
      // Use a new client next time. The boot cluster may have been replaced, and this client would
      // reject it as the wrong cluster.
      await client?.close();
      client = null;
      return waitDecision(describeUnreachable(boot, deps.address, error));
    }
  };
  let permission: BootstrapPermission | null = null;
  try {
    permission = await discover(context, poll, signal);
    return permission;
  } finally {
    if (permission?.bootClusterLease === undefined) await client?.close();
  }
}

async function pollBootCluster(
  client: Client,
  context: DiscoveryContext,
  attachOnly: boolean,
  signal: AbortSignal,
): Promise<DiscoveryResult> {
  const { deps, nodeId, belongsToCluster, mayBootstrap } = context;
  const { env, address, options } = deps;
  const { clusterName, dataDirectory } = options;
  const startMs = env.clock.now();
  const names = await readBootRecords(client, clusterName, { signal });
  const others = [...names.runningVoters, ...names.nodesWithData].flatMap(
    ({ address: at }) => at ?? [],
  );
  const addressesToQuery = others.filter((other) => other !== address);
  const responses = await probeNodes(context, addressesToQuery, signal);
  if (belongsToCluster()) return { kind: 'joined' };
  const decision = evaluateBootEntries(
    { nodeId, address, clusterName, attachOnly },
    names,
    responses,
  );
  if (decision.kind === 'attach' || decision.kind === 'wait') return decision;
  const isOutdated = env.clock.now() - startMs > stretchTimeout(deps, responseAgeMsMax);
  if (isOutdated) deps.patience?.grow();
  if (isOutdated || !mayBootstrap()) return { kind: 'retry' };
  if (decision.kind === 'bootstrap')
    return { kind: 'bootstrap', permission: { isValid: () => true } };
  const candidate = { clusterName, id: nodeId, address, hasDataDirectory: dataDirectory !== null };
  const claim = await claimBootstrap(client, candidate, decision.staleEntries, { signal });
  if (claim === null) return { kind: 'retry' };
  const { isValid, lease } = claim;
  return { kind: 'bootstrap', permission: { isValid, bootClusterLease: { client, lease } } };
}

/**
 * Decides what an empty node does, given the boot cluster's entries and the responses of the nodes
 * that they list. Pure.
 *
 * - If a listed node belongs to the cluster, attach through it.
 * - An entry is stale if a different, empty node responds at its address: the process that wrote it
 *   is dead and its data directory is gone. If all entries are stale, or there are none, claim the
 *   right to bootstrap.
 * - Otherwise wait, because an unresponsive node may hold the data.
 */
export function evaluateBootEntries(
  plan: BootPlan,
  names: BootRecords,
  responses: ReadonlyMap<string, DiscoveryResponse>,
): BootDecision {
  const { nodeId, address, clusterName, attachOnly } = plan;
  const others = [...names.runningVoters, ...names.nodesWithData].filter(
    ({ nodeId: id }) => id !== nodeId,
  );
  const members = others.flatMap((entry) => {
    const response = entry.address === null ? undefined : responses.get(entry.address);
    return response?.kind === 'responded' && response.belongsToCluster && response.nodeId !== nodeId
      ? [entry.address ?? '']
      : [];
  });
  if (members.length > 0) return { kind: 'attach', addresses: [...new Set(members)] };
  if (attachOnly) return waitDecision(`for a node of cluster "${clusterName}" to be announced`);
  if (names.nodesWithData.some(({ nodeId: id }) => id === nodeId)) return { kind: 'bootstrap' };
  const isStale = (entry: BootRecord): boolean => {
    if (entry.address === address) return true;
    const response = entry.address === null ? undefined : responses.get(entry.address);
    return (
      response?.kind === 'responded' &&
      !response.belongsToCluster &&
      response.nodeId !== entry.nodeId
    );
  };
  const pending = others.filter((entry) => !isStale(entry));
  if (pending.length > 0)
    return waitDecision(
      `for ${pending.map((entry) => describePendingEntry(entry, responses)).join(', ')}`,
    );
  if (names.bootstrapNode === null) return { kind: 'claim', staleEntries: others };
  const { id, isLeased } = names.bootstrapNode;
  if (isLeased) return waitDecision(`for ${id}, which is bootstrapping cluster "${clusterName}"`);
  return waitDecision(
    `on a stale claim: /ctl/boot/${clusterName} in the boot cluster names ${id} and has no lease, so it never expires; delete it`,
    true,
  );
}

/** Describes the node being waited for, the reason, and what to do if it never returns. */
function describePendingEntry(
  entry: BootRecord,
  responses: ReadonlyMap<string, DiscoveryResponse>,
): string {
  const { address, nodeId, isLeased, path } = entry;
  const response = address === null ? undefined : responses.get(address);
  const reason =
    response?.kind === 'failed'
      ? response.error.message
      : response === undefined
        ? 'its entry has no address'
        : 'it is bootstrapping the cluster';
  const remedy = isLeased ? '' : `; if it is permanently gone, delete ${path} in the boot cluster`;
  return `${nodeId} at ${address ?? '?'} (${reason}${remedy})`;
}

/**
 * Returns true for errors that may clear up, such as a lost leader, stopped nodes or a network
 * partition.
 */
const isTransient = (error: unknown): boolean =>
  error instanceof ClusterError && !['ERR_ACCESS_DENIED', 'ERR_CANCELLED'].includes(error.code);

function describeUnreachable({ addresses }: BootCluster, self: string, error: unknown): string {
  const hint = addresses.includes(self)
    ? "; this node's own address is in the boot URI: start the first node of a boot cluster without --boot-uri"
    : '';
  const reason = errorMessage(error);
  return `for the boot cluster at ${addresses.join(', ')} (${reason})${hint}`;
}

function toBootClusterError({ addresses }: BootCluster, error: unknown): unknown {
  if (!(error instanceof ClusterError)) return error;
  const hint = {
    ERR_ACCESS_DENIED:
      "; the secret is taken from the URI's sk parameter, or else from DOOZERD_SECRET",
  }[error.code as string];
  if (hint === undefined) return error;
  const message = `Cannot use the boot cluster at ${addresses.join(', ')}: ${error.message}${hint}`;
  return new ClusterError(error.code, message, { cause: error });
}

/** Parses the boot URI in the options. Returns `null` if there is none. @throws ERR_BAD_ARGUMENT */
export function parseBootCluster({ bootUri, secrets }: InstanceOptions): BootCluster | null {
  if (bootUri === null) return null;
  const uri = parseUri(bootUri);
  const reason = uri.kind === 'invalid' ? uri.reason : 'it needs an address ("ca=")';
  if (uri.kind === 'invalid' || uri.addresses.length === 0) {
    throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot use the boot URI: invalid uri: ${reason}`);
  }
  // The boot URI has its own TLS setting, independent of this node's cluster.
  return {
    addresses: uri.addresses,
    secret: uri.secret ?? secrets.rw,
    tls: uri.tls ?? false,
  };
}
