import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';

export function addJobsCommand(program: Command, act: Act): void {
  const load = () => import('./jobs.ts');
  const jobs = program
    .command('jobs [path]')
    .helpCommand(false)
    .summary('list background jobs, or run or remove a schedule')
    .description(`Lists the jobs of the library's "schedule", "once" and "share" at and below [path], or in the whole tree. A finished
"once" is listed only if [path] names it. Each job that needs attention gets a sentence that says what to do. If [path]
is a job, its processes and its last results follow. All times are in UTC.

The states waiting, running and done need no attention. The others are failing, stuck, overdue, interrupted, no process
and damaged. Exit status 1 if a job needs attention, or if [path] has no job.

With --json, each line is {"path", "kind", "state", "needsAttention", "advice", "schedule", "processes", "running":
{"worker", "since"}, "attempts", "retry", "next", "lastSuccess", "lastFailure", "givenUp"}. The last three are
{"due", "ended", "worker", "error"}.`)
    .addHelpText(
      'after',
      formatExamples([
        'doozer jobs',
        'doozer jobs run /jobs/invoices',
        'doozer jobs remove /jobs/invoices',
      ]),
    )
    .action(act(async () => (await load()).listJobs));

  jobs
    .command('run <path>')
    .summary('run a schedule now, and wait for the result')
    .description(`Runs the schedule's function once, in one of its processes. It waits for a run that is in progress, and the times of the
schedule stay as they are. It fails at once if no process runs the job.

Exit status 1 if the function fails. With --json: {"due": null, "ended", "worker", "error"}.`)
    .action(act(async () => (await load()).runJob));

  jobs
    .command('remove <path>')
    .summary('forget a schedule that has no process')
    .description(`Deletes the record of a retired schedule. It refuses a schedule that has a process, and the jobs of "once" and "share",
which would repeat their work. Exit status 1 if there is no such job. With --json: {"removed": BOOLEAN}.`)
    .action(act(async () => (await load()).removeJob));
}
