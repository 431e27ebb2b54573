import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { probePort } from './probe-port.ts';
import type { GatewayTable } from './table.ts';

const pollIntervalMs = 1000;

type OutageDeps = {
  readonly table: GatewayTable;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the reason why the cluster cannot be followed, if known. */
  readonly getOutageReason: () => string | null;
};

/**
 * Maintains the service table during cluster outages, until `signal` aborts. Falls back to the
 * table cached on disk if the cluster does not respond at startup, and logs when the table becomes
 * stale or current. After a long outage, probes the instances' addresses to find those that still
 * accept connections.
 */
export async function handleOutages(deps: OutageDeps, signal: AbortSignal): Promise<void> {
  const { clock, table } = deps;
  await pause(clock, limits.tableWaitMs, signal);
  let probeAtMs = 0;
  let wasCurrent = true;
  while (!signal.aborted) {
    if (table.isStale && clock.now() >= probeAtMs) {
      table.restrictToReachable(await findReachable(table.instanceAddresses(), signal));
      probeAtMs = clock.now() + limits.tableProbeMs;
    }
    if (!table.isLoaded) table.startServingSaved();
    const isCurrent = table.ageMs !== null && table.ageMs < limits.tableStaleMs;
    if (isCurrent !== wasCurrent) logFreshness(deps, isCurrent);
    wasCurrent = isCurrent;
    await pause(clock, pollIntervalMs, signal);
  }
}

function logFreshness({ logger, getOutageReason, table }: OutageDeps, isCurrent: boolean): void {
  if (isCurrent) return logger.info({}, 'the table is current again');
  const ageSeconds = table.ageMs === null ? null : Math.round(table.ageMs / 1000);
  const message = table.isLoaded
    ? 'the cluster is not responding; using the last known table'
    : 'the cluster is not responding and there is no table yet';
  logger.error({ ageSeconds, reason: getOutageReason() ?? 'no response yet' }, message);
}

/** Returns the addresses that accept connections. */
async function findReachable(
  addresses: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const reachable = new Set<string>();
  const remaining = addresses.values();
  const probeRemaining = async (): Promise<void> => {
    for (const address of remaining) {
      if (signal.aborted) return;
      if ((await probePort(address, limits.tableProbeTimeoutMs)) === 'open') reachable.add(address);
    }
  };
  await Promise.all(Array.from({ length: limits.tableProbesMax }, probeRemaining));
  return reachable;
}
