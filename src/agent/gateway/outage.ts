import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { getAddressHost, isLoopback } from '../../io/system/index.ts';
import { type ProbeResult, probePort } from './probe-port.ts';
import type { GatewayTable } from './table.ts';

const pollIntervalMs = 1000;

type OutageDeps = {
  readonly table: GatewayTable;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the reason why the cluster cannot be followed, if known. */
  readonly getOutageReason: () => string | null;
  readonly adminAddress: string;
  /** Tests replace the probe, because loopback cannot drop packets. */
  readonly probePort?: typeof probePort;
};

/**
 * Maintains the service table while the cluster or a registrar fails, until `signal` aborts. Falls back
 * to the table on disk if the cluster does not respond at startup, probes the addresses that no lease
 * vouches for, and logs each change of the table's condition.
 */
export async function handleOutages(deps: OutageDeps, signal: AbortSignal): Promise<void> {
  const { clock, table } = deps;
  await pause(clock, limits.tableWaitMs, signal);
  let probeAllAtMs = 0;
  let loggedReason: string | null = null;
  let hadInherited = false;
  while (!signal.aborted) {
    const probesAll = table.isStale && clock.now() >= probeAllAtMs;
    table.review(await probeEach(deps, table.listAddressesToProbe(probesAll), signal), probesAll);
    if (probesAll) probeAllAtMs = clock.now() + limits.tableProbeMs;
    if (!table.isLoaded) table.startServingSaved();
    const isCurrent = table.ageMs !== null && table.ageMs < limits.tableStaleMs;
    const reason: string | null = isCurrent
      ? null
      : (deps.getOutageReason() ?? loggedReason ?? 'no response yet');
    if (reason !== loggedReason) logFreshness(deps, reason);
    loggedReason = reason;
    if (table.inherited.size > 0 && !hadInherited) logInherited(deps);
    hadInherited = table.inherited.size > 0;
    await pause(clock, pollIntervalMs, signal);
  }
}

function logInherited({ adminAddress, logger, table }: OutageDeps): void {
  const host = getAddressHost(adminAddress);
  // By default, only a loopback client may read these files.
  const source = isLoopback(host)
    ? ''
    : `--interface ${host.startsWith('[') ? '::1' : '127.0.0.1'} `;
  logger.error(
    { files: table.inherited.size, examples: [...table.inherited.keys()].slice(0, 3) },
    `the cluster was founded again and lacks routes or static instances of the earlier one, which the gateway keeps using; put them back with: curl -s ${source}http://${adminAddress}/inherited | doozer import /`,
  );
}

function logFreshness({ logger, table }: OutageDeps, reason: string | null): void {
  if (reason === null) return logger.info({}, 'the table is current again');
  const ageSeconds = table.ageMs === null ? null : Math.round(table.ageMs / 1000);
  const message = table.isLoaded
    ? 'the cluster is not responding; using the last known table'
    : 'the cluster is not responding and there is no table yet';
  logger.error({ ageSeconds, reason }, message);
}

async function probeEach(
  { probePort: probe = probePort }: OutageDeps,
  addresses: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, ProbeResult>> {
  const results = new Map<string, ProbeResult>();
  const remaining = addresses.values();
  const probeRemaining = async (): Promise<void> => {
    for (const address of remaining) {
      if (signal.aborted) return;
      results.set(address, await probe(address, limits.tableProbeTimeoutMs));
    }
  };
  const length = Math.min(addresses.size, limits.tableProbesMax);
  await Promise.all(Array.from({ length }, probeRemaining));
  return results;
}
