import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { knock } from './knock.ts';
import type { Table } from './table.ts';

const lookMs = 1000;

type OutageParts = {
  readonly table: Table;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the reason why the cluster cannot be followed, if known. */
  readonly reason: () => string | null;
};

/**
 * Maintains the table during cluster outages, until `signal` aborts. Falls back to the saved table
 * if the cluster does not respond at startup, logs when the table becomes stale or current, and
 * probes addresses that have long been unconfirmed.
 */
export async function bridgeOutages(parts: OutageParts, signal: AbortSignal): Promise<void> {
  const { clock, table } = parts;
  await pause(clock, limits.tableWaitMs, signal);
  let probeAtMs = 0;
  let wasCurrent = true;
  while (!signal.aborted) {
    if (table.isUnproven && clock.now() >= probeAtMs) {
      table.useOnly(await answering(table.addresses(), signal));
      probeAtMs = clock.now() + limits.tableProbeMs;
    }
    if (!table.isKnown) table.useSaved();
    const isCurrent = table.ageMs !== null && table.ageMs < limits.tableOldMs;
    if (isCurrent !== wasCurrent) tell(parts, isCurrent);
    wasCurrent = isCurrent;
    await pause(clock, lookMs, signal);
  }
}

function tell({ logger, reason, table }: OutageParts, isCurrent: boolean): void {
  if (isCurrent) return logger.info({}, 'the table is current again');
  const ageSeconds = table.ageMs === null ? null : Math.round(table.ageMs / 1000);
  const what = table.isKnown
    ? 'the cluster is not responding; using the last known table'
    : 'the cluster is not responding and there is no table yet';
  logger.error({ ageSeconds, reason: reason() ?? 'no response yet' }, what);
}

/** Returns the addresses that accept connections. */
async function answering(
  addresses: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  const left = addresses.values();
  const tryThem = async (): Promise<void> => {
    for (const address of left) {
      if (signal.aborted) return;
      if ((await knock(address, limits.tableProbeAnswerMs)) === 'open') found.add(address);
    }
  };
  await Promise.all(Array.from({ length: limits.tableProbesMax }, tryThem));
  return found;
}
