// A job queue for any number of workers. If a worker dies or loses its lease during a job, the job is run again, so
// jobs must be idempotent.
//
//   node queue.mjs add "resize cat.jpg"
//   node queue.mjs work
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, connect, del, put, when } from 'doozer';

const client = await connect();
const [action, text = ''] = process.argv.slice(2);

const claimPath = (jobPath) => jobPath.replace('/todo/', '/taken/');

/** The jobs and their claims. They are updated during a job too: each claim based on an old copy wastes a write. */
let files = new Map();
let onChange = () => {};

if (action === 'add') {
  const { path } = await client.createNumbered('/jobs/todo/', text);
  console.log(`added ${path}`);
  await client.close();
} else if (action === 'work') {
  await Promise.all([followJobs(), retry(runJobs)]);
} else {
  console.error('usage: node queue.mjs add TEXT | work');
  process.exitCode = 1;
  await client.close();
}

/** The job itself. It should stop when the signal is aborted. */
async function work(_text, _signal) {}

async function followJobs() {
  for await (files of client.follow('/jobs/**')) onChange();
}

/** Runs jobs until a request fails. Ending the lease then frees a claim whose outcome is unknown. */
async function runJobs() {
  const lease = await client.grant(10_000);
  try {
    while (true) {
      const changed = new Promise((resolve) => {
        onChange = resolve;
      });
      const job = firstUnclaimed();
      if (job !== undefined && (await claim(job, lease))) await run(job, lease);
      await changed;
    }
  } finally {
    // The client retries this by itself if the cluster is unreachable.
    lease.release().catch(() => {});
  }
}

function firstUnclaimed() {
  for (const [path, job] of files) {
    if (path.startsWith('/jobs/todo/') && !files.has(claimPath(path))) return job;
  }
}

async function claim({ path }, lease) {
  const { succeeded } = await client.transact({
    compares: [when.exists(path), when.absent(claimPath(path))],
    ifTrue: [put(claimPath(path), '', { lease })],
  });
  return succeeded;
}

async function run(job, lease) {
  console.log(`does ${job.text()}`);
  try {
    await work(job.text(), lease.lost);
  } catch (error) {
    lease.lost.throwIfAborted();
    throw error;
  }
  // No guard: the job is done even if its claim has expired.
  await retry(() => client.transact({ ifTrue: [del(job.path), del(claimPath(job.path))] }));
}

async function retry(step) {
  while (true) {
    try {
      return await step();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      console.error(`retrying: ${error.message}`);
      await sleep(1000);
    }
  }
}

/** True for an outage and its consequences; false for errors that need a correction, such as missing permissions. */
function isTemporary(error) {
  if (!(error instanceof ClusterError)) return false;
  const isLoss = error.code === 'ERR_LOCK_LOST' || error.code === 'ERR_NO_LEASE';
  return isLoss || error.retry !== 'never' || error.effect === 'unknown';
}
