// Limits a user's requests per minute across all machines. Each allowed request costs one write, which suits logins or
// emails. For thousands per second, reserve a batch with one count and hand it out locally. Visitors decide how many
// counters exist, so give them a quota.
//
//   doozer quota /rate --files 50000
//   node limit.mts ada 5
import { createHash } from 'node:crypto';
import { type Client, ClusterError, connect } from 'doozer';

const [user = 'ada', max = '5'] = process.argv.slice(2);
if (!/^[0-9]+$/.test(max)) {
  console.error('usage: node limit.mts USER REQUESTS_PER_MINUTE');
  process.exit(1);
}

/** Counts a request of the user `name`. Returns `null` if it is allowed, or else the seconds for a `Retry-After` header. */
async function checkLimit(client: Client, name: string, limit: number): Promise<number | null> {
  // A path has a limited length and allows only some characters, unlike a user name.
  const counter = `/rate/${createHash('sha256').update(name).digest('hex')}`;
  // A flood of requests beyond the limit causes no writes.
  const file = await client.get(counter);
  if (file?.leftMs && Number(file.text()) >= limit) return Math.ceil(file.leftMs / 1000);
  // The counter is deleted a minute after its first count. If it has lost its expiry, as by a reset to 0, it gets a new one.
  try {
    const { value, leftMs } = await client.countInWindow(counter, 1, { ttl: '1m' });
    return value <= limit ? null : Math.ceil(leftMs / 1000);
  } catch (error) {
    // At the quota, only users without a counter are denied, until others expire.
    if (error instanceof ClusterError && error.code === 'ERR_QUOTA_EXCEEDED') return 60;
    throw error;
  }
}

let client: Client | undefined;
try {
  client = await connect();
  const seconds = await checkLimit(client, user, Number(max));
  console.log(seconds === null ? 'allowed' : `too many; retry after ${seconds} s`);
} catch (error) {
  if (!(error instanceof ClusterError)) throw error;
  // Without the cluster the count is unknown. This program denies the request; yours may prefer to allow it.
  console.error(`denied: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client?.close();
}
