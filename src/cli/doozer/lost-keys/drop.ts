// Removes lost values from the cluster's state, with ordinary writes.
import { setTimeout as delay } from 'node:timers/promises';
import { relayEtcdAction } from '../../../agent/mirror/index.ts';
import { ClusterError, noLease } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import type { LostValue } from '../../../protocol/native/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { withNodeClient } from '../status/survey.ts';
import type { CommandContext } from '../subcommand.ts';
import { findLosses, type Losses } from './search.ts';

export type DropResult = {
  readonly deleted: number;
  /** The number of keys that were written again from a replica. */
  readonly restored: number;
  /** The revision at which the etcd history now starts, or `null` if it was not compacted. */
  readonly compactedAt: number | null;
};

const concurrentWrites = 64;
/** Enough for every member to write a snapshot of a large tree. */
const recoveryMsMax = 120_000;
const pollMs = 200;

/** Resolves once no responding member has a damaged value. */
export async function dropLosses(
  context: CommandContext,
  { values, replicas }: Losses,
): Promise<DropResult> {
  const client = await context.connect();
  const current = new Set(values.filter(({ replacedAt }) => replacedAt === null));
  let restored = 0;
  for (const address of current.size > 0 ? replicas : [])
    restored += await restoreFromReplica(context, address, current);
  const deleted = await countWrites([...current], async ({ path, changed }) => {
    await client.delete(path, { ifRevision: changed });
    return true;
  });
  const paths = new Set(values.map(({ path }) => path));
  const deadlineMs = performance.now() + recoveryMsMax;
  let compactedAt: number | null = null;
  for (;;) {
    const { values: left, damagedMembers, doubts } = await findLosses(context, 'lost');
    if (damagedMembers.length === 0) return { deleted, restored, compactedAt };
    if (performance.now() > deadlineMs || left.some(({ path }) => !paths.has(path))) {
      throw new CliError(
        `Error: ${deleted} keys were deleted, but values are still damaged on ${[damagedMembers.join(', '), ...doubts].join('; ')}; check "doozer status", and run this command again`,
      );
    }
    const last = left.reduce((max, { replacedAt }) => Math.max(max, replacedAt ?? 0), 0);
    if (last > 0) compactedAt = await compactThrough(client, last);
    await delay(pollMs);
  }
}

/** Writes the values that a replica still has again, and removes them from `lost`. */
async function restoreFromReplica(
  context: CommandContext,
  address: string,
  lost: Set<LostValue>,
): Promise<number> {
  const client = await context.connect();
  const sizeBefore = lost.size;
  const restore = async (replica: Client, value: LostValue): Promise<boolean> => {
    const file = await replica.get(value.path).catch((error: unknown) => {
      if (error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT') return null;
      throw error;
    });
    if (file === null || file.revision !== value.changed) return false;
    const lease = file.lease === noLease ? {} : { lease: file.lease };
    await client.set(value.path, file.body, { ...lease, ifRevision: value.changed });
    return lost.delete(value);
  };
  try {
    await withNodeClient(context, address, (replica) =>
      countWrites([...lost], (value) => restore(replica, value)),
    );
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const reason = `cannot restore the keys from the replica at ${address}: ${error.message}`;
    if (!context.lifts('unsearched-copies'))
      throw new CliError(
        `Error: ${reason}; nothing was deleted; retry, or add --force to give them up`,
      );
    context.printNotice(`doozer: ${reason}`);
  }
  return sizeBefore - lost.size;
}

/** Skips the keys that a client has written or deleted in the meantime. */
async function countWrites(
  values: readonly LostValue[],
  write: (value: LostValue) => Promise<boolean>,
): Promise<number> {
  let count = 0;
  for (let at = 0; at < values.length; at += concurrentWrites) {
    for (const result of await Promise.allSettled(
      values.slice(at, at + concurrentWrites).map(write),
    )) {
      if (result.status === 'fulfilled') count += Number(result.value);
      else if (result.reason?.code !== 'ERR_REV_MISMATCH') throw result.reason;
    }
  }
  return count;
}

/** The change at `revision` holds the lost value as its previous one, so it must go too. */
async function compactThrough(client: Client, revision: number): Promise<number> {
  // The first action applies only if that is the latest revision, and the second only if it is not.
  for (const action of [
    { kind: 'dropHistory', revision },
    { kind: 'compact', revision: revision + 1 },
  ] as const) {
    const reply = await relayEtcdAction(client, action);
    if (reply?.kind === 'refused') throw new ClusterError(reply.code, reply.detail);
  }
  return revision + 1;
}
