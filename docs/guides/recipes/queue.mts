// A job queue for any number of workers. If a worker dies or loses its lease during a job, the job is run again, so
// jobs must be idempotent. A job that fails or kills its worker five times moves to /failed-jobs.
//
//   node queue.mts add "resize cat.jpg"
//   node queue.mts work
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import {
  ClusterError,
  connect,
  count,
  del,
  type FollowedFile,
  isTemporary,
  type Lease,
  put,
  when,
} from 'doozer';

const client = await connect();
const [action, text = ''] = process.argv.slice(2);

const attemptsMax = 5;
const retryDelayMs = 5000;

const claimPath = (jobPath: string) => jobPath.replace('/todo/', '/taken/');
const attemptsPath = (jobPath: string) => jobPath.replace('/todo/', '/attempts/');

/** The jobs and their claims. They are updated during a job too: each claim based on an old copy wastes a write. */
let files: ReadonlyMap<string, FollowedFile> = new Map();
let onChange = () => {};

if (action === 'add' && text !== '') {
  const { path } = await client.createNumbered('/jobs/todo/', text);
  console.log(`added ${path}`);
  await client.close();
} else if (action === 'work') {
  await Promise.all([followJobs(), retry(runJobs)]);
} else {
  console.error('usage: node queue.mts add TEXT | work');
  process.exitCode = 1;
  await client.close();
}

/** The job itself. It should stop when the signal is aborted. */
async function work(_text: string, _signal: AbortSignal): Promise<void> {}

async function followJobs(): Promise<void> {
  for await (files of client.follow('/jobs/**')) onChange();
}

/** Runs jobs until a request fails. Ending the lease then frees a claim whose outcome is unknown. */
async function runJobs(): Promise<never> {
  const lease = await client.grant(10_000);
  try {
    while (true) {
      const changed = new Promise<void>((resolve) => {
        onChange = resolve;
      });
      const job = firstUnclaimed();
      const attempt = job === undefined ? null : await claim(job, lease);
      if (job !== undefined && attempt !== null) await run(job, attempt, lease);
      await changed;
    }
  } finally {
    // The client retries this by itself if the cluster is unreachable.
    lease.release().catch(() => {});
  }
}

function firstUnclaimed(): FollowedFile | undefined {
  for (const [path, job] of files) {
    if (path.startsWith('/jobs/todo/') && !files.has(claimPath(path))) return job;
  }
  return undefined;
}

/**
 * Returns the number of this attempt, `null` if another worker was faster, or less than 1 if the stored number is
 * invalid. Counting first includes crashes.
 */
async function claim({ path }: FollowedFile, lease: Lease): Promise<number | null> {
  try {
    const decision = await client.transact({
      compares: [when.exists(path), when.absent(claimPath(path))],
      ifTrue: [put(claimPath(path), '', { lease }), count(attemptsPath(path), 1)],
    });
    return decision.succeeded ? decision.results[1].value : null;
  } catch (error) {
    const invalid = ['ERR_BAD_ARGUMENT', 'ERR_IS_DIRECTORY'];
    if (error instanceof ClusterError && invalid.includes(error.code)) return 0;
    throw error;
  }
}

async function run(job: FollowedFile, attempt: number, lease: Lease): Promise<void> {
  if (attempt < 1) return finish(job, `${attemptsPath(job.path)} was not a number of attempts`);
  if (attempt > attemptsMax) return finish(job, 'its last worker died');
  console.log(`does ${job.text()}`);
  try {
    await work(job.text(), lease.lost);
  } catch (error) {
    lease.lost.throwIfAborted();
    const reason = error instanceof Error ? String(error) : inspect(error);
    console.error(`attempt ${attempt} of ${job.path} failed: ${reason}`);
    if (attempt === attemptsMax) return finish(job, reason.slice(0, 1000));
    // The claim now expires by itself, and any worker then tries again.
    await client.set(claimPath(job.path), '', { ttlMs: retryDelayMs });
    return;
  }
  await finish(job);
}

/** Removes the job from the queue. There is no guard, because it has ended even if its claim has expired. */
async function finish({ body, path }: FollowedFile, failure?: string): Promise<void> {
  if (failure !== undefined) {
    const directory = path.replace('/jobs/todo/', '/failed-jobs/');
    await retry(() => client.set(`${directory}/job`, body));
    await retry(() => client.set(`${directory}/error`, failure));
  }
  const ifFalse = [del(path), del(claimPath(path))];
  // `del` would fail for a directory in place of the number of attempts.
  const compares = [when.exists(attemptsPath(path))];
  const ifTrue = [...ifFalse, del(attemptsPath(path))];
  await retry(() => client.transact({ compares, ifTrue, ifFalse }));
}

async function retry<T>(step: () => Promise<T>): Promise<T> {
  while (true) {
    try {
      return await step();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      console.error(`retrying: ${String(error)}`);
      await sleep(1000);
    }
  }
}
