// Implements the `ttl` of `Namespace.set`: the file gets a lease of its own, which is not kept alive after the write.
import { ClusterError, limits } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { CallOptions, FileStat } from '../types.ts';
import type { ClientLeases } from './leases.ts';

export type ExpiringWrite = {
  /** The path in the whole tree. */
  readonly path: string;
  readonly ttlMs: number;
  /** `null` for a conditional write, which may fail and must then not have extended the file's life. */
  readonly stat: (() => Promise<FileStat | null>) | null;
  readonly write: (lease: number) => Promise<number>;
};

/**
 * Returns the length of the lease of a file that is being refreshed. Later writes renew that lease
 * instead of accumulating new ones, even from other processes. The odd millisecond tells it from the
 * lease of a running program, which would keep the file alive or delete it on exit.
 */
const toRefreshedLengthMs = (ttlMs: number): number =>
  ttlMs < limits.leaseLengthMsMax ? ttlMs + 1 : ttlMs - 1;

export async function writeExpiring(
  leases: ClientLeases,
  clock: Clock,
  request: ExpiringWrite,
  options: CallOptions,
): Promise<number> {
  const { path, stat, ttlMs, write } = request;
  // A client may have permission to write a file but not to read it.
  const file = await stat?.().catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return null;
    throw error;
  });
  const previous = file?.kind === 'file' ? file.lease : 0;
  const lengthMs = previous === 0 ? ttlMs : toRefreshedLengthMs(ttlMs);
  const writeWith = (id: number): Promise<number> => {
    const stopRenewing = startRenewing(leases, clock, id, lengthMs);
    return write(id).finally(stopRenewing);
  };
  if (previous !== 0 && (await tryRenew(leases, clock, { id: previous, lengthMs, path }, options)))
    return writeWith(previous);
  const { id } = await leases.grant(lengthMs, { ...options, keep: false });
  try {
    return await writeWith(id);
  } catch (error) {
    // If revoking fails too, the unused lease simply expires.
    if (error instanceof ClusterError && error.effect === 'none')
      await leases.revoke(id, options).catch(() => null);
    throw error;
  }
}

/** Renews the lease until the returned function is called. A write may wait for longer than its `ttl`, as for an account's rate. */
function startRenewing(
  leases: ClientLeases,
  clock: Clock,
  id: number,
  lengthMs: number,
): () => void {
  let controller: AbortController | null = null;
  const renew = (): void => {
    controller ??= new AbortController();
    const { signal } = controller;
    const scheduleNext = (): void => {
      if (!signal.aborted) timer = clock.after(lengthMs / 3, renew);
    };
    // If the lease is lost, the write reports it.
    leases.renewOrQueryRemainingMs('', id, true, { signal }).then(scheduleNext, scheduleNext);
  };
  let timer = clock.after(lengthMs / 3, renew);
  return () => {
    timer.cancel();
    controller?.abort();
  };
}

/** Renews the lease if it has this length and only this file. Returns true if it then has its full length. */
async function tryRenew(
  leases: ClientLeases,
  clock: Clock,
  { id, lengthMs, path }: { readonly id: number; readonly lengthMs: number; readonly path: string },
  options: CallOptions,
): Promise<boolean> {
  const report = await leases.getReport(id, options);
  if (report?.lengthMs !== lengthMs || report.paths.join('\n') !== path) return false;
  const sentAtMs = clock.now();
  const action = `Cannot renew the lease of ${path}`;
  const leftMs = await leases.renewOrQueryRemainingMs(action, id, true, options);
  // A lease from before a restore is not extended. Clocks may differ by a millisecond.
  return leftMs !== null && leftMs + (clock.now() - sentAtMs) >= lengthMs - 1;
}
