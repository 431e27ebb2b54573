// A daily job that every machine starts and only one runs. Put the same line into each crontab:
//
//   0 3 * * *  cd /srv/shop && node cron.mts
//
// During an outage of the cluster it retries for an hour. A job that loses its lock is run again, so it must be idempotent.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, isTemporary, type Lock, put } from 'doozer';

const today = new Date().toISOString().slice(0, 10);
const patienceMs = 3_600_000;
const deadline = AbortSignal.timeout(patienceMs);
const client = await connect({ openTimeoutMs: patienceMs });

try {
  while (!(await attempt())) await sleep(1000);
} finally {
  await client.close();
}

/** Returns true once the job is done, by this machine or another. */
async function attempt(): Promise<boolean> {
  let lock: Lock | undefined;
  try {
    // The other machines wait here, and then find the job done.
    lock = await client.lock('/locks/clean-up', { signal: deadline });
    const lastDay = (await client.get('/done/clean-up'))?.text().trim() ?? '';
    // Any other text would sort after every date, and prevent the job for ever.
    if (/^\d{4}-\d\d-\d\d$/.test(lastDay) && lastDay >= today) {
      console.log(`done already, ${today}`);
      return true;
    }
    await cleanUp(lock.lost);
    const { succeeded } = await client.transact({
      compares: [lock.guard],
      ifTrue: [put('/done/clean-up', today)],
    });
    if (succeeded) console.log(`done, ${today}`);
    else console.error('retrying: the lock was lost during the job');
    return succeeded;
  } catch (error) {
    if (deadline.aborted || !(isTemporary(error) || lock?.isLost)) throw error;
    console.error(`retrying: ${String(error)}`);
    return false;
  } finally {
    // The client retries this by itself if the cluster is unreachable.
    await lock?.release().catch(() => {});
  }
}

/** The job itself. It should stop when the signal is aborted. */
async function cleanUp(_signal: AbortSignal): Promise<void> {}
