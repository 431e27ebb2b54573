// One of several copies of a program does the work. If it dies or hangs, another copy takes over. After an outage of
// the cluster, all copies campaign again.
//
//   node leader.mjs one &
//   node leader.mjs two
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, connect, put } from 'doozer';

const name = process.argv[2] ?? `process ${process.pid}`;
const client = await connect(process.env.DOOZER_URI ?? 'doozer:?ca=127.0.0.1:8046');

while (true) {
  try {
    await lead(await client.campaign('/leader/report', name));
  } catch (error) {
    if (!isTemporary(error)) throw error;
    console.error(`${name} retries: ${error.message}`);
    await sleep(1000);
  }
}

async function lead(leadership) {
  console.log(`${name} leads`);
  try {
    while (!leadership.isLost) {
      // The guard rejects the write of a former leader that has not noticed its loss yet.
      const { succeeded } = await client.transact({
        compares: [leadership.guard],
        ifTrue: [put('/report', `by ${name} at ${new Date().toISOString()}`)],
      });
      if (!succeeded) break;
      await sleep(1000, undefined, { signal: leadership.lost }).catch(() => {});
    }
  } finally {
    console.log(`${name} no longer leads`);
    // The client retries this by itself if the cluster is unreachable.
    leadership.resign().catch(() => {});
  }
}

/** True for an outage and its consequences; false for errors that need a correction, such as missing permissions. */
function isTemporary(error) {
  if (!(error instanceof ClusterError)) return false;
  const isLoss = error.code === 'ERR_LOCK_LOST' || error.code === 'ERR_NO_LEASE';
  return isLoss || error.retry !== 'never' || error.effect === 'unknown';
}
