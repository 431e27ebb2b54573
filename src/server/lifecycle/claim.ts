// Elects, through the boot cluster, the single node that bootstraps a cluster.
import { ClusterError } from '../../base/index.ts';
import { type BootClient, type NameEntry, readNames } from '../../client/discovery/index.ts';
import type { CallOptions, Lease } from '../../client/index.ts';
import { del, put, when } from '../../client/index.ts';
import { bootFile, keptFile } from '../../core/paths/index.ts';

/** How long a node's entries outlive its last keep-alive. */
export const nameLeaseMs = 10_000;
/** The number of entries that one transaction deletes, each with its own guard. */
const removedAtOnce = 32;

export type Candidate = {
  readonly name: string;
  readonly id: string;
  /** The advertised host:port. */
  readonly address: string;
  /** True if the node has a data directory, so that the cluster outlives its process. */
  readonly keepsData: boolean;
};

/** The right to bootstrap the cluster, and the lease under which it is announced. */
export type Claim = {
  readonly lease: Lease;
  /**
   * Checked just before the first log entry is written. With a data directory the claim is
   * permanent, because the boot cluster records it without a lease. Otherwise it expires with the
   * lease.
   */
  readonly isGood: () => boolean;
};

/**
 * Tries to become the one that founds. `gone`: entries that were found to be of nobody any more; while there is
 * any other, nobody founds. `null`: somebody else is before, look again.
 *
 * First /ctl/boot/NAME is made, on a lease: one at a time. Then, under it, all is read again, and the right is
 * taken in a transaction that holds only while that very file is there: /ctl/kept/NAME/ID, which has no lease if
 * the node keeps data. ADR 18 explains why there are never two founders.
 *
 * @throws what the boot cluster says, ERR_OUTCOME_UNKNOWN too: then look again, the next look tells.
 */
export async function claimFounding(
  client: BootClient,
  candidate: Candidate,
  gone: readonly NameEntry[],
  options: CallOptions = {},
): Promise<Claim | null> {
  const lease = await client.grant(nameLeaseMs, options);
  let claimed = false;
  try {
    claimed = await claimUnder(lease, client, candidate, gone, options);
    return claimed ? { lease, isGood: () => candidate.keepsData || !lease.isLost } : null;
  } catch (error) {
    // This process or the boot cluster stalled until the lease expired, so the claim is lost.
    if (error instanceof ClusterError && error.code === 'ERR_NO_LEASE') return null;
    throw error;
  } finally {
    // Releasing the lease deletes the boot file and makes any delayed write on it fail.
    if (!claimed) await lease.release(options).catch(() => undefined);
  }
}

async function claimUnder(
  lease: Lease,
  client: BootClient,
  candidate: Candidate,
  gone: readonly NameEntry[],
  options: CallOptions,
): Promise<boolean> {
  const { name, id, address, keepsData } = candidate;
  const boot = bootFile(name);
  const won = await client.transact(
    { compares: [when.absent(boot)], ifTrue: [put(boot, id, { lease })] },
    options,
  );
  const [made] = won.results;
  if (!won.succeeded || made === undefined) return false;
  const mine = when.created(boot, '=', made.revision);
  // An earlier winner's entry is visible by now, because it was written while that node's boot file
  // existed.
  const { announced, kept } = await readNames(client, name, options);
  const isGone = (entry: NameEntry) =>
    gone.some(({ path, created }) => path === entry.path && created === entry.created);
  const left = [...announced, ...kept];
  if (!left.every(isGone)) return false;
  for (let at = 0; at < left.length; at += removedAtOnce) {
    const some = left.slice(at, at + removedAtOnce);
    const guards = some.map(({ path, created }) => when.created(path, '=', created));
    const removal = { compares: [mine, ...guards], ifTrue: some.map(({ path }) => del(path)) };
    if (!(await client.transact(removal, options)).succeeded) return false;
  }
  const mark = put(keptFile(name, id), address, keepsData ? {} : { lease });
  const { succeeded } = await client.transact({ compares: [mine], ifTrue: [mark] }, options);
  return succeeded;
}
