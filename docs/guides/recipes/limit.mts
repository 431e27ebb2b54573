// Limits a user's requests per minute across all machines. Each allowed request costs one write, which suits logins or
// emails. For thousands per second, reserve a batch with one `count` and hand it out locally. Each counter takes one of the
// cluster's 100,000 leases for a minute, so count by a name that a visitor cannot change freely.
//
//   npx tsx limit.mts ada 5
import { createHash } from 'node:crypto';
import { type Client, ClusterError, connect } from 'doozer';

const [user = 'ada', max = '5'] = process.argv.slice(2);
if (!/^[0-9]+$/.test(max)) {
  console.error('usage: npx tsx limit.mts USER REQUESTS_PER_MINUTE');
  process.exit(1);
}

/** Counts a request of the user `name`, and returns whether it is within the limit. */
async function isAllowed(client: Client, name: string, limit: number): Promise<boolean> {
  // A path has a limited length and allows only some characters, unlike a user name.
  const counter = `/rate/${createHash('sha256').update(name).digest('hex')}`;
  // A flood of requests beyond the limit causes no writes.
  if (Number((await client.get(counter))?.text() ?? 0) >= limit) return false;
  // The counter is deleted a minute after the request that created it.
  const { value } = await client.count(counter, 1, { ttl: '1m' });
  return value <= limit;
}

let client: Client | undefined;
try {
  client = await connect();
  console.log((await isAllowed(client, user, Number(max))) ? 'allowed' : 'too many');
} catch (error) {
  if (!(error instanceof ClusterError)) throw error;
  // Without the cluster the count is unknown. This program denies the request; yours may prefer to allow it.
  console.error(`denied: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client?.close();
}
