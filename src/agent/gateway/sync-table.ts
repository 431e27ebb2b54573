import { ClusterError, formatEpoch } from '../../base/index.ts';
import {
  type Client,
  type ListingOrEvent,
  streamChanges,
  streamWithReloads,
} from '../../client/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { type ClusterOptions, stayConnected } from '../registration/index.ts';
import type { GatewayTable } from './table.ts';

/** The interval and the timeout of the read that confirms that the table is current. */
const confirmIntervalMs = 2000;
const confirmTimeoutMs = 5000;

/**
 * Keeps the table in sync with the cluster until `signal` aborts. Uses two watches, because no glob
 * matches both /service and /route.
 *
 * @param onError receives the error when the cluster cannot be followed, and `null` when it can.
 */
export function syncTable(
  table: GatewayTable,
  clock: Clock,
  cluster: ClusterOptions,
  signal: AbortSignal,
  onError: (error: ClusterError | null) => void,
): Promise<void> {
  return stayConnected(
    cluster,
    signal,
    (client, connectionSignal) => watchTable(table, clock, client, connectionSignal),
    onError,
  );
}

async function watchTable(
  table: GatewayTable,
  clock: Clock,
  client: Client,
  connectionSignal: AbortSignal,
): Promise<void> {
  const failed = new AbortController();
  const signal = AbortSignal.any([connectionSignal, failed.signal]);
  const { clusterName, lineage } = await client.admin.members({ signal });
  table.setCluster({
    name: clusterName,
    id: lineage?.clusterId ?? '',
    epoch: lineage === null ? '' : formatEpoch(lineage),
  });
  const feed = async (
    stream: AsyncIterable<readonly ListingOrEvent[]>,
    apply: (change: ListingOrEvent) => void,
  ): Promise<void> => {
    for await (const changes of stream) for (const change of changes) apply(change);
  };
  const readServices = (until: AbortSignal) =>
    streamChanges(client, '/service/**', { signal: until });
  const all = [
    feed(streamWithReloads(readServices, table, clock, signal), (change) =>
      table.applyServices(change),
    ),
    feed(streamChanges(client, '/route/*', { signal }), (change) => table.applyRoutes(change)),
    confirmPeriodically(table, clock, client, signal),
  ];
  try {
    await Promise.all(all);
  } finally {
    failed.abort();
    await Promise.allSettled(all);
  }
}

/**
 * Periodically reads from the cluster to confirm that the table is current. A watch on a
 * partitioned node would just receive nothing, whereas this read fails there and makes the client
 * switch nodes.
 */
async function confirmPeriodically(
  table: GatewayTable,
  clock: Clock,
  client: Client,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const sentAtMs = clock.now();
    try {
      await client.revision({ signal, timeoutMs: confirmTimeoutMs });
      table.markCurrentAt(sentAtMs);
    } catch (error) {
      // Ignore cluster errors: the failure shows up as an increasing table age.
      if (!(error instanceof ClusterError)) throw error;
    }
    await pause(clock, confirmIntervalMs, signal);
  }
}
