import type { ScheduleRecord } from '../../src/core/locks/index.ts';
import { sequencePath } from '../../src/core/paths/index.ts';
import type { ClientHistory } from '../history.ts';
import { wallStartMs } from '../host.ts';
import { Violation } from '../witness.ts';
import { scheduledJob } from '../workloads/locks.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';

/** A process whose clock is ahead may add the time that its request took to reach a node. */
const earlyMsMax = 20_000;

/**
 * Checks the rule `schedule`:
 *
 * - No run starts early, or for a time that is recorded as done.
 * - A run starts only after the earlier ones have ended, or their leases have expired.
 * - No later time starts before an earlier one that has started has finished, or is recorded as given up.
 * - A time is recorded as done only if a run for it has finished.
 */
export function checkSchedule(
  { scheduleRuns }: ClientHistory,
  tree: NaiveTree,
  expiredAtMs: (lease: number) => number,
  counts: Pick<Counts, 'scheduleRuns' | 'scheduleRepeats'>,
): void {
  const records = [...tree.matchingEvents(`${scheduledJob}/.schedule`, 1)].map(
    ({ body, revision }) => ({
      ...(JSON.parse(body) as ScheduleRecord),
      owner: tree.walk(`${scheduledJob}/0*`, revision - 1)[0]?.[1].created ?? 0,
    }),
  );
  const runs = scheduleRuns.toSorted((a, b) => a.token - b.token);
  const finished = new Set(runs.filter((run) => run.hasFinished).map(({ dueMs }) => dueMs));
  const givenUp = new Set(records.map((record) => record.givenUp?.dueMs));
  for (const { last } of records)
    if (last?.error === null && !finished.has(last.dueMs))
      throw new Violation('schedule', `${last.dueMs} is recorded as done, but no run has finished`);
  for (const [i, { dueMs, startedAtMs, token }] of runs.entries()) {
    const fail = (problem: string): never => {
      throw new Violation('schedule', `the run for ${dueMs} with token ${token} ${problem}`);
    };
    counts.scheduleRuns++;
    if (dueMs > wallStartMs + startedAtMs + earlyMsMax) fail(`started early, at ${startedAtMs}`);
    if (records.some(({ owner, throughMs }) => owner < token && throughMs >= dueMs))
      fail('repeats a time that was recorded as done');
    const earlier = runs.slice(0, i);
    const previousMs = earlier.at(-1)?.dueMs;
    if (previousMs === dueMs) counts.scheduleRepeats++;
    else if (previousMs !== undefined && !finished.has(previousMs) && !givenUp.has(previousMs))
      fail(`started although ${previousMs} has neither finished nor been given up`);
    for (const other of earlier) {
      if (other.endedAtMs !== null && other.endedAtMs <= startedAtMs) continue;
      const entry = tree.fileAt(sequencePath(`${scheduledJob}/`, other.token), other.token);
      if (expiredAtMs(entry?.lease ?? 0) > startedAtMs) fail(`overlaps that with ${other.token}`);
    }
  }
}
