// Implements the `ttl` of `Namespace.set`: the file gets a lease of its own, which is not kept alive.
import { ClusterError } from '../../base/index.ts';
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

export async function writeExpiring(
  leases: ClientLeases,
  clock: Clock,
  request: ExpiringWrite,
  options: CallOptions,
): Promise<number> {
  const own = await renewOwnLease(leases, clock, request, options);
  if (own !== null) return request.write(own);
  const { id } = await leases.grant(request.ttlMs, { ...options, keep: false });
  try {
    return await request.write(id);
  } catch (error) {
    // If revoking fails too, the unused lease simply expires.
    if (error instanceof ClusterError && error.effect === 'none')
      await leases.revoke(id, options).catch(() => null);
    throw error;
  }
}

/**
 * Renews and returns the file's lease if it has this length and no other file, so that a program
 * that refreshes a file does not accumulate leases.
 */
async function renewOwnLease(
  leases: ClientLeases,
  clock: Clock,
  { path, stat, ttlMs }: ExpiringWrite,
  options: CallOptions,
): Promise<number | null> {
  // A client may have permission to write a file but not to read it.
  const file = await stat?.().catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return null;
    throw error;
  });
  if (file?.kind !== 'file' || file.lease === 0 || leases.isKeptAlive(file.lease)) return null;
  const report = await leases.getReport(file.lease, options);
  if (report?.lengthMs !== ttlMs || report.paths.join('\n') !== path) return null;
  const sentAtMs = clock.now();
  const action = `Cannot renew the lease of ${path}`;
  const leftMs = (await leases.renewOrQueryRemainingMs(action, file.lease, true, options)) ?? 0;
  // A lease from before a restore is not extended. Clocks may differ by a millisecond.
  return leftMs > 0 && leftMs + (clock.now() - sentAtMs) >= ttlMs - 1 ? file.lease : null;
}
