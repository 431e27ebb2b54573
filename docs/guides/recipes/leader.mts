// One of several copies of a program does the work. If it dies, is paused or is cut off, another copy takes over.
// A task that awaits for ever leads for ever, so give each step a timeout. After an outage of the cluster, all copies
// campaign again.
//
//   node leader.mts one &
//   node leader.mts two
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Leadership } from 'doozer';

const name = process.argv[2] ?? `process ${process.pid}`;
const client = await connect();

await client.lead('/leader/report', name, work, {
  onRetry: (error) => console.error(`${name} retries: ${error.message}`),
});

/** Runs each time this copy is elected. The signal is aborted when it is no longer the leader. */
async function work(signal: AbortSignal, leadership: Leadership): Promise<void> {
  console.log(`${name} leads`);
  try {
    while (!signal.aborted) {
      // The guard rejects the write of a former leader that has not noticed its loss yet.
      const report = `by ${name} at ${new Date().toISOString()}`;
      await client.set('/report', report, { guard: leadership.guard, signal });
      await sleep(1000, undefined, { signal });
    }
  } finally {
    console.log(`${name} no longer leads`);
  }
}
