import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';

export function addJobsCommand(program: Command, act: Act): void {
  const load = () => import('./jobs.ts');
  const jobs = program
    .command('jobs [path]')
    .helpCommand(false)
    .summary('list background jobs and queues, and run, retry or remove them')
    .description(`Lists the jobs of the library's "schedule", "once" and "share", and the queues, at and below [path] or in the whole
tree. A finished "once" is listed only if [path] names it. Each job that needs attention gets a sentence that says what to
do. If [path] is a job, its processes and its last results follow. All times are in UTC. OLDEST is how long a queue's oldest
due job has waited.

The states waiting, running and done need no attention. The others are failing, stuck, overdue, behind, interrupted,
no process and damaged. Exit status 1 if a job needs attention, or if [path] has no job.

With --json, each line is {"path", "kind", "state", "needsAttention", "advice", "schedule", "processes", "running":
{"worker", "since"}, "attempts", "retry", "next", "lastSuccess", "lastFailure", "givenUp", "queue"}. The three results
are {"due", "ended", "worker", "error"}, and "queue" is {"waiting", "delayed", "running", "failed", "oldestDue"}.`)
    .addHelpText(
      'after',
      formatExamples([
        'doozer jobs',
        'doozer jobs run /jobs/invoices',
        'doozer jobs remove /jobs/invoices',
        'doozer jobs failed /queues/hooks',
        'doozer jobs retry /queues/hooks --all',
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
    .summary('forget a schedule that has no process, or an empty queue')
    .description(`Deletes the record of a retired schedule or queue. It refuses one that has a process, a queue that has jobs, and the jobs
of "once" and "share", which would repeat their work. Exit status 1 if there is no such job. With --json: {"removed": BOOLEAN}.`)
    .action(act(async () => (await load()).removeJob));

  const loadFailed = () => import('./failed.ts');
  jobs
    .command('failed <path>')
    .summary('list the jobs that a queue has given up')
    .description(`Lists the first 100 failed jobs of a queue with their errors, by group and then oldest first.

With --json, it lists all, and each line is {"id", "jobId", "group", "attempts", "error", "failed", "damaged", "data"}.`)
    .action(act(async () => (await loadFailed()).listFailed));

  jobs
    .command('retry <path> [ids...]')
    .summary('run failed jobs of a queue again')
    .description(`Gives the jobs all their attempts again, at the end of their groups. It skips a damaged job, and one whose jobId
belongs to a waiting or running job.

Exit status 1 if a job was skipped. With --json: {"retried": COUNT, "skipped": [{"id", "reason"}]}.`)
    .option('--all', 'retry every failed job')
    .action(act(async () => (await loadFailed()).retryFailed));

  jobs
    .command('discard <path> [ids...]')
    .summary('delete failed jobs of a queue')
    .description(`Deletes the jobs, and prints the command that undoes this.

Exit status 1 if an id is not that of a failed job. With --json: {"discarded": COUNT, "skipped": [{"id", "reason"}]}.`)
    .option('--all', 'delete every failed job')
    .action(act(async () => (await loadFailed()).discardFailed));
}
