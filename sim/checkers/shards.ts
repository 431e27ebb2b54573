import { decodeUtf8 } from '../../src/base/index.ts';
import { sequencePath } from '../../src/core/paths/index.ts';
import type { ClientHistory, ShardRun } from '../history.ts';
import { Violation } from '../witness.ts';
import { convertCheckpoint, recountedCounts, recountedJob } from '../workloads/locks.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';

const toQueue = ({ count, job, shard }: ShardRun): string =>
  `${job}/.share/${count === null ? '=' : ''}${shard}`;

function readText(tree: NaiveTree, path: string, revision: number): string | undefined {
  const file = tree.fileAt(path, revision);
  return file ? decodeUtf8(file.body) : undefined;
}

/**
 * Checks the rule `shard`:
 *
 * - A task starts only after the shard's earlier ones have returned or were fenced, or their leases expired.
 * - Only the owner writes a checkpoint.
 * - An acknowledged checkpoint is stored, and a task starts from the last one before it.
 * - A task has the stored count, and a conversion starts from the old shards' last checkpoints.
 */
export function checkShards(
  { shardRuns }: ClientHistory,
  tree: NaiveTree,
  expiredAtMs: (lease: number) => number,
  counts: Pick<
    Counts,
    'shardRuns' | 'shardSaves' | 'shardsTakenOver' | 'namedShardRuns' | 'jobsConverted'
  >,
): void {
  counts.jobsConverted += checkConversion(tree);
  const sorted = shardRuns.toSorted((a, b) => a.token - b.token);
  for (const [queue, runs] of Map.groupBy(sorted, toQueue)) {
    const { job, shard } = runs[0] as ShardRun;
    const writes = [...tree.matchingEvents(`${job}/checkpoints*/${shard}`, 1)];
    for (const { body, path, revision } of writes) {
      // A conversion and a change of the expiry are not saves.
      if (!/^[1-9]/.test(body) || body === readText(tree, path, revision - 1)) continue;
      const owner = tree.walk(`${queue}/*`, revision - 1)[0]?.[1].created;
      if (owner !== Number.parseInt(body, 10))
        throw new Violation(
          'shard',
          `${queue} got the checkpoint "${body}" at ${revision}, when its owner was ${owner}`,
        );
    }
    for (const [i, run] of runs.entries()) {
      const what = `the task of ${queue} with token ${run.token}`;
      counts.shardRuns++;
      counts.shardSaves += run.saves.length;
      if (run.count === null) counts.namedShardRuns++;
      const layout = JSON.parse(readText(tree, `${job}/.layout`, run.token) ?? '{}');
      if (run.count !== null && run.count !== layout.count)
        throw new Violation('shard', `${what} has the count ${run.count}, not ${layout.count}`);
      const own = `${job}/checkpoints${layout.generation ? `-${layout.generation}` : ''}/${shard}`;
      const expected =
        writes.findLast(({ body, path }) => path === own && Number.parseInt(body, 10) < run.token)
          ?.body ?? null;
      if (run.checkpoint !== expected)
        throw new Violation('shard', `${what} started from "${run.checkpoint}", not "${expected}"`);
      for (const { body, revision } of run.saves)
        if (!writes.some((write) => write.revision === revision && write.body === body))
          throw new Violation('shard', `${what} saved "${body}" at ${revision}, which is lost`);
      for (const { endedAtMs, token } of runs.slice(0, i)) {
        if (endedAtMs !== null && endedAtMs <= run.startedAtMs) continue;
        const entry = tree.fileAt(sequencePath(`${queue}/`, token), token);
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

/** Returns the number of conversions. */
function checkConversion(tree: NaiveTree): number {
  const [oldCount, newCount] = recountedCounts;
  const layouts = [...tree.matchingEvents(`${recountedJob}/.layout`, 1)];
  const commit = layouts.find(({ body }) => JSON.parse(body).generation > 0);
  for (let id = 0; commit !== undefined && id < newCount; id++) {
    const last = readText(tree, `${recountedJob}/checkpoints/${id % oldCount}`, tree.revision);
    const converted = readText(tree, `${recountedJob}/checkpoints-1/${id}`, commit.revision);
    if (converted !== convertCheckpoint(last))
      throw new Violation('shard', `shard ${id} was converted to "${converted}" from "${last}"`);
  }
  return commit === undefined ? 0 : 1;
}
