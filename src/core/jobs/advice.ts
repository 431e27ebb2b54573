import { limits } from '../../base/index.ts';
import { onceFileName, scheduleFileName } from '../locks/index.ts';
import type { JobState, JobStatus } from './types.ts';

const absenceMinutes = limits.jobAbsenceMs / 60_000;

/** Returns a sentence that explains a state, and says what to do. */
export function advise(kind: JobStatus['kind'], state: JobState, path: string): string {
  const directory = path === '/' ? '' : path;
  switch (state) {
    case 'waiting':
      return `It waits for its next ${kind === 'queue' ? 'job' : 'time'}; there is nothing to do.`;
    case 'running':
      return 'It is running; there is nothing to do.';
    case 'done':
      return 'It has run, and will not run again; there is nothing to do.';
    case 'failing':
      if (kind === 'queue')
        return `It has given up jobs; "doozer jobs failed ${path}" shows their errors, and "doozer jobs retry" runs them again.`;
      if (kind === 'share')
        return `A shard keeps failing; correct the error that "doozer locks ${path}" shows.`;
      return kind === 'once'
        ? 'Its function has failed; correct the error, and start its program again.'
        : "Its last run has failed, or has ended its process; correct the cause, which that process's log shows, and it runs again by itself.";
    case 'stuck':
      return 'Its run has not ended, and a later time waits for it; if it hangs, restart its process, and limit its runs with "runTimeoutMs".';
    case 'overdue':
      return `Its time came over ${absenceMinutes} minutes ago, and no process has taken it; check that its program is running, and that its clock is right.`;
    case 'behind':
      return `A job has waited for over ${limits.queueBehindMs / 60_000} minutes; add workers, raise "concurrency" or "groupConcurrency", or limit jobs that hang with "runTimeoutMs".`;
    case 'interrupted':
      return 'Its process stopped before the work was done; start its program again, which repeats the work.';
    case 'no process':
      if (kind === 'queue')
        return `It has no worker, and a job has waited for over ${absenceMinutes} minutes; start the program that calls "work".`;
      return kind === 'share'
        ? `It has no worker; start its program, or if it is retired, delete it and its checkpoints with "doozer rm -r ${path}".`
        : `No process has been connected for ${absenceMinutes} minutes; start its program, or if it is retired, run "doozer jobs remove ${path}".`;
    case 'damaged':
      return kind === 'once'
        ? `Its record is damaged, so the work may have been done; restore "${directory}/${onceFileName}", or delete that file to run the work again.`
        : `Its record is damaged; restore "${directory}/${scheduleFileName}", or restart its program, which then continues with the next time.`;
  }
}
