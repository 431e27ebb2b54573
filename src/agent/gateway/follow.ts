import { ClusterError, epochText } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import { type Changes, type Client, changes } from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { stayConnected } from '../registration/index.ts';
import type { Table } from './table.ts';

/** The interval and the timeout of the read that confirms that the table is current. */
const confirmMs = 2000;
const answerMs = 5000;
/**
 * A path that no service can have, but that any client with read permission for /service may read.
 */
const nothing = '/service/-';

/**
 * Keeps the table in sync with the cluster until `signal` aborts. Uses two watches, because no glob
 * matches both /service and /route.
 *
 * @param onError receives the error when the cluster cannot be followed, and `null` when it can.
 */
export function follow(
  table: Table,
  clock: Clock,
  cluster: ConnectOptions,
  signal: AbortSignal,
  trouble: (why: ClusterError | null) => void,
): Promise<void> {
  return stayConnected(
    cluster,
    signal,
    (client, over) => read(table, clock, client, over),
    trouble,
  );
}

async function read(table: Table, clock: Clock, client: Client, over: AbortSignal): Promise<void> {
  const failed = new AbortController();
  const signal = AbortSignal.any([over, failed.signal]);
  const { clusterName, lineage } = await client.members({ signal });
  table.begin({
    name: clusterName,
    id: lineage?.clusterId ?? '',
    epoch: lineage === null ? '' : epochText(lineage),
  });
  const feed = async (glob: string, take: (change: Changes) => void): Promise<void> => {
    for await (const change of changes(client, glob, { signal })) take(change);
  };
  const all = [
    feed('/service/**', (change) => table.takeServices(change)),
    feed('/route/*', (change) => table.takeRoutes(change)),
    confirm(table, clock, client, signal),
  ];
  try {
    await Promise.all(all);
  } finally {
    failed.abort();
    await Promise.allSettled(all);
  }
}

/**
 * Confirms the table periodically. A watch on a partitioned node just receives nothing, but this
 * read fails there and makes the client switch nodes.
 */
async function confirm(
  table: Table,
  clock: Clock,
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const askedAtMs = clock.now();
    try {
      await client.stat(nothing, { signal, timeoutMs: answerMs });
      table.confirm(askedAtMs);
    } catch (error) {
      // The table's growing age reports the failure.
      if (!(error instanceof ClusterError)) throw error;
    }
    await pause(clock, confirmMs, signal);
  }
}
