// One of several copies of a program does the work. If it dies or hangs, another copy takes over. After an outage of
// the cluster, all copies campaign again.
//
//   npx tsx leader.mts one &
//   npx tsx leader.mts two
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Leadership, put } from 'doozer';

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
      const report = put('/report', `by ${name} at ${new Date().toISOString()}`);
      await client.transact({ compares: [leadership.guard], ifTrue: [report] }, { signal });
      await sleep(1000, undefined, { signal });
    }
  } finally {
    console.log(`${name} no longer leads`);
  }
}
