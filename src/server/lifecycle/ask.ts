// Helpers for querying other nodes as an ordinary client. Each query opens a connection and always
// closes it afterwards.
import { ClusterError, type NodeId } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { ClientWanted, LifeParts } from './types.ts';

/** The addresses to query, and the timeouts. */
export type Wanted = Omit<ClientWanted, 'clusterName' | 'secret' | 'client'>;
type Asker = Pick<LifeParts, 'world' | 'options'>;

/** Timeout for a node to report whether it knows a leader. */
const lookWithinMs = 1500;

const connect = (asker: Asker, self: NodeId, wanted: Wanted): Promise<Client> =>
  connectAs(`doozerd ${self}`, asker, wanted);

/**
 * Connects with the current secret and falls back to the old one. During a secret rotation, nodes
 * that have not been restarted know only the old secret.
 */
export async function connectAs(
  client: string,
  { world, options }: Asker,
  wanted: Wanted,
): Promise<Client> {
  const { clusterName, secrets } = options;
  const { rw, oldRw = '' } = secrets;
  try {
    return await world.connect({ clusterName, secret: rw, client, ...wanted });
  } catch (error) {
    const isRefused = error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED';
    if (!isRefused || oldRw === '') throw error;
    return world.connect({ clusterName, secret: oldRw, client, ...wanted });
  }
}

async function askThrough<T>(client: Client, question: (client: Client) => Promise<T>): Promise<T> {
  try {
    return await question(client);
  } finally {
    await client.close();
  }
}

/** Runs `query` against any reachable node in `target.addresses`. */
export async function ask<T>(
  asker: Asker,
  self: NodeId,
  wanted: Wanted,
  question: (client: Client) => Promise<T>,
): Promise<T> {
  return askThrough(await connect(asker, self, wanted), question);
}

/** Runs `query` against the node at `address` only, without failing over to other members. */
export function askOnly<T>(
  asker: Asker,
  self: NodeId,
  address: string,
  timeoutMs: number,
  signal: AbortSignal,
  question: (client: Client) => Promise<T>,
): Promise<T> {
  const within = { openTimeoutMs: timeoutMs, connectTimeoutMs: timeoutMs, signal };
  const only = { addresses: [address], onlyThese: true, sessionLengthMs: null };
  return ask(asker, self, { ...only, ...within }, question);
}

/**
 * Runs `query` against a node that knows a leader. A partitioned node accepts connections too but
 * would stall the request, so all of `target.addresses` are probed in parallel and the first node
 * that reports a leader is used.
 *
 * @throws ERR_NO_LEADER if nodes responded but none knows a leader; otherwise ERR_WRONG_CLUSTER,
 * ERR_ACCESS_DENIED, or ERR_UNREACHABLE if no node responded.
 */
export async function askLed<T>(
  asker: Asker,
  self: NodeId,
  wanted: Wanted,
  question: (client: Client) => Promise<T>,
): Promise<T> {
  const looks = wanted.addresses.map((address) =>
    connectIfLed(asker, self, { ...wanted, addresses: [address] }),
  );
  const first = await Promise.any(looks).catch(gravest);
  for (const each of looks) {
    each.then(
      (client) => (client === first ? undefined : client.close()),
      () => {},
    );
  }
  return askThrough(first, question);
}

async function connectIfLed(asker: Asker, self: NodeId, wanted: Wanted): Promise<Client> {
  const { signal, openTimeoutMs = lookWithinMs } = wanted;
  const timeoutMs = Math.min(lookWithinMs, openTimeoutMs);
  const within = { openTimeoutMs: timeoutMs, connectTimeoutMs: timeoutMs };
  const client = await connect(asker, self, { ...wanted, ...within });
  try {
    const { leader } = await client.status({ timeoutMs, ...(signal && { signal }) });
    if (leader !== null) return client;
    throw new ClusterError('ERR_NO_LEADER', `${wanted.addresses.join()} knows no leader`);
  } catch (error) {
    await client.close();
    throw error;
  }
}

/**
 * Error codes, most informative first. Any of them is reported in preference to an unreachable
 * node.
 */
const gravity = ['ERR_NO_LEADER', 'ERR_WRONG_CLUSTER', 'ERR_ACCESS_DENIED'] as const;

function gravest(error: unknown): never {
  if (!(error instanceof AggregateError)) throw error;
  const errors: unknown[] = error.errors;
  const found = gravity.map((code) =>
    errors.find((each) => each instanceof ClusterError && each.code === code),
  );
  const nobody = new ClusterError('ERR_UNREACHABLE', 'no address to connect to');
  throw found.find((each) => each !== undefined) ?? errors[0] ?? nobody;
}
