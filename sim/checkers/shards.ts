import { decodeUtf8 } from '../../src/base/index.ts';
import { sequencePath } from '../../src/core/paths/index.ts';
import type { ClientHistory, ShardRun } from '../history.ts';
import { Violation } from '../witness.ts';
import { sharedJob } from '../workloads/locks.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';

const toQueue = (shard: number): string => `${sharedJob}/.share/${shard}`;

/**
 * Checks the rule `shard`:
 *
 * - A task starts only after the shard's earlier ones have returned or were fenced, or their leases expired.
 * - Only the owner writes a checkpoint.
 * - An acknowledged checkpoint is stored, and a task starts from the last one before it.
 */
export function checkShards(
  { shardRuns }: ClientHistory,
  tree: NaiveTree,
  expiredAtMs: (lease: number) => number,
  counts: Pick<Counts, 'shardRuns' | 'shardSaves' | 'shardsTakenOver'>,
): void {
  for (const [shard, runs] of groupByShard(shardRuns)) {
    const writes = [...tree.matchingEvents(`${sharedJob}/checkpoints/${shard}`, 1)];
    for (const { body, revision } of writes) {
      const owner = tree.walk(`${toQueue(shard)}/*`, revision - 1)[0]?.[1].created;
      if (owner !== Number.parseInt(body, 10))
        throw new Violation(
          'shard',
          `shard ${shard} got the checkpoint "${body}" at ${revision}, when its owner was ${owner}`,
        );
    }
    for (const [i, run] of runs.entries()) {
      const what = `the task of shard ${shard} with token ${run.token}`;
      counts.shardRuns++;
      counts.shardSaves += run.saves.length;
      const expected =
        writes.findLast(({ body }) => Number.parseInt(body, 10) < run.token)?.body ?? null;
      if (run.checkpoint !== expected)
        throw new Violation('shard', `${what} started from "${run.checkpoint}", not "${expected}"`);
      for (const { body, revision } of run.saves)
        if (!writes.some((write) => write.revision === revision && write.body === body))
          throw new Violation('shard', `${what} saved "${body}" at ${revision}, which is lost`);
      for (const { endedAtMs, token } of runs.slice(0, i)) {
        if (endedAtMs !== null && endedAtMs <= run.startedAtMs) continue;
        const entry = tree.fileAt(sequencePath(`${toQueue(shard)}/`, token), token);
        counts.shardsTakenOver++;
        if (expiredAtMs(entry?.lease ?? 0) > run.startedAtMs)
          throw new Violation(
            'shard',
            `${what} started while that of "${entry && decodeUtf8(entry.body)}" with token ${token} ran`,
          );
      }
    }
  }
}

/** Each shard's runs are in the order of their tokens. */
function groupByShard(runs: readonly ShardRun[]): Map<number, ShardRun[]> {
  return Map.groupBy(
    runs.toSorted((a, b) => a.token - b.token),
    ({ shard }) => shard,
  );
}
