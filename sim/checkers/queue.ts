import { decodeUtf8 } from '../../src/base/index.ts';
import type { ClientHistory, QueuedJob, QueueRun } from '../history.ts';

import { Violation } from '../witness.ts';
import { groupConcurrency, queuePath } from '../workloads/locks.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';

const root = `${queuePath}/.queue`;
/** A wrong clock passes for right while it is this close to the other. */
const unnoticedErrorMs = 2000;

/**
 * Checks the rule `queue`:
 *
 * - An acknowledged job has finished a run, or is still stored. A refused one never runs.
 * - A job starts again only after a failure, or the loss of a lease.
 * - No job starts before its delay has passed.
 * - No group has more running jobs than its limit, and in sequence none overtakes another.
 */
export function checkQueue(
  { queuedJobs: jobs, queueTerms: { isInSequence, mayHaveWrongClock } }: ClientHistory,
  tree: NaiveTree,
  expiredAtMs: (lease: number) => number,
  counts: Pick<Counts, 'queueRuns' | 'queueRetries' | 'queueRepeats' | 'queueDelays'>,
): void {
  const stored = new Set(
    ['ready', 'delayed', 'held', 'failed']
      .flatMap((part) => tree.walk(`${root}/${part}/*`, tree.revision))
      .map(([, { body }]) => JSON.parse(decodeUtf8(body)).data),
  );
  const claims = [...tree.matchingEvents(`${root}/claims/*`, 1)];
  const findExpiryMs = ({ path, token }: QueueRun): number => {
    const name = JSON.stringify(path.slice(`${root}/ready/`.length));
    const claim = claims.findLast(
      ({ body, revision }) => body.includes(name) && tree.fileAt(path, revision)?.created === token,
    );
    const worker = claim?.path.slice(`${root}/claims/`.length).split('~')[0];
    const [entry] = tree.matchingEvents(`${root}/workers/${worker}/*`, 1);
    return expiredAtMs((entry && tree.fileAt(entry.path, entry.revision)?.lease) ?? 0);
  };
  // From this time on, a run no longer counts as the job's own.
  const lostAtMsByRun = new Map(
    jobs
      .flatMap(({ runs }) => runs)
      .map((run) => [
        run,
        Math.min(findExpiryMs(run), run.abortedAtMs ?? Number.POSITIVE_INFINITY),
      ]),
  );
  const isRunningAt = (run: QueueRun, ms: number): boolean =>
    run.startedAtMs <= ms &&
    ms < Math.min(run.endedAtMs ?? Number.POSITIVE_INFINITY, lostAtMsByRun.get(run) ?? 0);

  for (const [id, job] of jobs.entries()) {
    const { addedAtMs, calledAtMs, delayMs, group, isRefused, runs } = job;
    const fail = (problem: string): never => {
      throw new Violation('queue', `job ${id} ${problem}`);
    };
    const hasFinished = runs.some(({ endedAtMs, hasFailed }) => endedAtMs !== null && !hasFailed);
    if (addedAtMs !== null && !hasFinished && !stored.has(id))
      fail('was acknowledged, but is lost');
    if (isRefused && (runs.length > 0 || stored.has(id))) fail('was refused, but has been added');
    const peers =
      group === undefined && !isInSequence ? [] : jobs.filter((other) => other.group === group);
    if (delayMs > 0 && runs.length > 0) counts.queueDelays++;
    for (const [i, { startedAtMs }] of runs.entries()) {
      counts.queueRuns++;
      // The wall clock of a run has whole milliseconds.
      if (startedAtMs < calledAtMs + delayMs - (mayHaveWrongClock ? unnoticedErrorMs : 1))
        fail(
          `started at ${startedAtMs}, although it was added at ${calledAtMs} with a delay of ${delayMs} ms`,
        );
      const previous = runs[i - 1];
      if (previous?.hasFailed) counts.queueRetries++;
      else if (previous !== undefined) {
        counts.queueRepeats++;
        if ((lostAtMsByRun.get(previous) ?? 0) > startedAtMs && !previous.call.hasLeftUnconfirmed)
          fail(`started again at ${startedAtMs}, without a failure or a lost lease`);
      }
      const count = peers
        .flatMap((peer) => peer.runs)
        .filter((run) => isRunningAt(run, startedAtMs)).length;
      if (count > (isInSequence ? 1 : groupConcurrency))
        fail(`started at ${startedAtMs} as one of ${count} running jobs of its group`);
    }
    const overtaken = isInSequence ? peers.find((peer) => hasOvertaken(job, peer)) : undefined;
    if (overtaken) fail(`has overtaken job ${jobs.indexOf(overtaken)}`);
  }
}

function hasOvertaken({ calledAtMs, runs: [first] }: QueuedJob, earlier: QueuedJob): boolean {
  if (first === undefined || earlier.delayMs > 0 || (earlier.addedAtMs ?? calledAtMs) >= calledAtMs)
    return false;
  return earlier.runs.some(({ startedAtMs }) => startedAtMs > first.startedAtMs);
}
