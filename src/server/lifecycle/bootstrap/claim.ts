// Elects, through the boot cluster, the single node that bootstraps a cluster.
import { ClusterError } from '../../../base/index.ts';
import {
  type BootClient,
  type BootRecord,
  readBootRecords,
} from '../../../client/discovery/index.ts';
import type { CallOptions, Lease } from '../../../client/index.ts';
import { del, put, when } from '../../../client/index.ts';
import { bootFile, dataHolderFile } from '../../../core/paths/index.ts';

/** The lease duration of a node's entries in the boot cluster, counted from its last keep-alive. */
export const nameLeaseMs = 10_000;
/**
 * The number of boot cluster entries to delete per transaction. Each deletion has its own
 * precondition.
 */
const deleteBatchSize = 32;

export type BootstrapCandidate = {
  readonly clusterName: string;
  readonly id: string;
  /** The advertised host:port. */
  readonly address: string;
  /** True if the node has a data directory, so that the cluster outlives its process. */
  readonly hasDataDirectory: boolean;
};

/** The right to bootstrap the cluster, and the lease under which it is announced. */
export type BootstrapClaim = {
  readonly lease: Lease;
  /**
   * Checked just before the first log entry is written. With a data directory the claim is
   * permanent, because the boot cluster records it without a lease. Otherwise it expires with the
   * lease.
   */
  readonly isValid: () => boolean;
};

/**
 * Tries to claim the right to bootstrap. Returns `null` if another node came first; the caller
 * should then check again. `staleEntries` lists the entries known to belong to nodes that no
 * longer exist. Any other entry blocks the claim.
 *
 * The candidate first creates /ctl/boot/NAME on a lease, which admits one candidate at a time. It
 * then rereads all entries and writes /ctl/kept/NAME/ID in a transaction that requires its boot
 * file to still exist. That file has no lease if the node keeps data. ADR 18 explains why two nodes
 * can never both succeed.
 *
 * @throws any error of the boot cluster, including ERR_OUTCOME_UNKNOWN; the next check reveals the
 * outcome.
 */
export async function claimBootstrap(
  client: BootClient,
  candidate: BootstrapCandidate,
  staleEntries: readonly BootRecord[],
  options: CallOptions = {},
): Promise<BootstrapClaim | null> {
  const lease = await client.grant(nameLeaseMs, options);
  let claimed = false;
  try {
    claimed = await claimUnder(lease, client, candidate, staleEntries, options);
    return claimed ? { lease, isValid: () => candidate.hasDataDirectory || !lease.isLost } : null;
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
  candidate: BootstrapCandidate,
  staleEntries: readonly BootRecord[],
  options: CallOptions,
): Promise<boolean> {
  const { clusterName, id, address, hasDataDirectory } = candidate;
  const boot = bootFile(clusterName);
  const won = await client.transact(
    { compares: [when.absent(boot)], ifTrue: [put(boot, id, { lease })] },
    options,
  );
  const [firstResult] = won.results;
  if (!won.succeeded || firstResult === undefined) return false;
  const ownsBootFile = when.created(boot, '=', firstResult.revision);
  // If another node won the claim earlier, its entry is visible by now, because it was written
  // while that node's boot file existed.
  const { runningVoters, nodesWithData } = await readBootRecords(client, clusterName, options);
  // An entry that was rewritten may name a new address, at which its node is alive.
  const isStale = (entry: BootRecord) =>
    staleEntries.some(({ path, revision }) => path === entry.path && revision === entry.revision);
  const left = [...runningVoters, ...nodesWithData];
  if (!left.every(isStale)) return false;
  for (let at = 0; at < left.length; at += deleteBatchSize) {
    const batch = left.slice(at, at + deleteBatchSize);
    const guards = batch.map(({ path, revision }) => when.changed(path, '=', revision));
    const removal = {
      compares: [ownsBootFile, ...guards],
      ifTrue: batch.map(({ path }) => del(path)),
    };
    if (!(await client.transact(removal, options)).succeeded) return false;
  }
  const mark = put(dataHolderFile(clusterName, id), address, hasDataDirectory ? {} : { lease });
  const { succeeded } = await client.transact(
    { compares: [ownsBootFile], ifTrue: [mark] },
    options,
  );
  return succeeded;
}
