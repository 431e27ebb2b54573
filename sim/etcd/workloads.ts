// The etcd clients that read, write and hold leases.
import { ClusterError } from '../../src/base/index.ts';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import type { Task } from '../workloads/tasks.ts';
import type { EtcdClient } from './client.ts';
import type { LeaseRecord } from './records.ts';
import { RequestSource } from './requests.ts';

export const createRequestSource = (client: EtcdClient): RequestSource =>
  new RequestSource(client, () => client.cluster.checkers.etcdChecker.records.leases);

/** Sends one random request per task, and moves to another node now and then. */
export async function runKvTasks(client: EtcdClient, tasks: Iterable<Task>): Promise<void> {
  const { cluster, name, prng, process } = client;
  const source = createRequestSource(client);
  const native = cluster.createClient(process, name, {
    sessionLengthMs: null,
    requestTimeoutMs: 5500,
  });
  for (const { delayBeforeMs } of tasks) {
    await process.sleep(delayBeforeMs);
    if (prng.below(6) === 0) client.disconnect();
    if (prng.below(25) > 0) {
      await client.request(source.next());
      continue;
    }
    // A native response has no etcd revision, so the outcome stays unknown to the etcd checkers.
    const put = { ...source.drawPut(), lease: 0n };
    client.recordRequest(put);
    await native.set(etcdKeyToPath(put.key), put.value).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
    });
  }
}

/**
 * Grants a lease, attaches a key, and renews and queries the lease through changing nodes. In the
 * end it revokes or abandons the lease, and starts again.
 *
 * @param firstId  the client's leases get consecutive ids from this one on.
 */
export async function runLeaseTasks(
  client: EtcdClient,
  firstId: bigint,
  tasks: Iterable<Task>,
): Promise<void> {
  const { prng, process } = client;
  const source = createRequestSource(client);
  const granted: bigint[] = [];
  let nextId = firstId;
  for (const { delayBeforeMs } of tasks) {
    await process.sleep(delayBeforeMs);
    if (prng.below(2) === 0) client.disconnect();
    const choice = prng.below(12);
    const id = granted.at(prng.below(4) === 0 ? prng.below(granted.length || 1) : -1);
    if (id === undefined || choice < 2) {
      if (await grant(client, nextId)) granted.push(nextId);
      nextId++;
    } else if (choice < 4) await client.request({ ...source.drawPut(), lease: id });
    else if (choice < 5) await client.request({ kind: 'leaseRevoke', id });
    else await askTtl(client, choice < 7 ? 'timeToLive' : 'keepAlive', id);
  }
}

async function grant(client: EtcdClient, id: bigint): Promise<boolean> {
  const beganMs = client.cluster.world.nowMs;
  const ttl = 2 + client.prng.below(2);
  if ((await client.request({ kind: 'leaseGrant', id, ttl })) === null) return false;
  recordLease(client, { kind: 'grant', id, ttl, beganMs });
  // The next node may not have applied the grant yet.
  client.disconnect();
  await askTtl(client, 'keepAlive', id);
  return true;
}

async function askTtl(
  client: EtcdClient,
  kind: 'keepAlive' | 'timeToLive',
  id: bigint,
): Promise<void> {
  const connection = await client.ensureConnection();
  if (connection === null) return;
  const beganMs = client.cluster.world.nowMs;
  const isRenewal = kind === 'keepAlive';
  const method = isRenewal ? 'leaseKeepAlive' : 'leaseTimeToLive';
  const result = await client.call(connection, method, { id });
  if (result === null || 'code' in result) return;
  const ttl = result.ttl === (isRenewal ? 0 : -1) ? null : result.ttl;
  recordLease(client, { kind, id, ttl, beganMs });
}

function recordLease(
  { cluster, name }: EtcdClient,
  record: Omit<LeaseRecord, 'client' | 'endedMs'>,
): void {
  cluster.checkers.etcdChecker.records.leases.push({
    ...record,
    client: name,
    endedMs: cluster.world.nowMs,
  });
}
