// Limits a user's requests per minute across all machines. Each allowed request costs one write, which suits logins or
// emails. For thousands per second, reserve a batch with one `count` and hand it out locally.
//
//   node limit.mjs ada 5
import { createHash } from 'node:crypto';
import { ClusterError, connect } from 'doozer';

let client;
const [user = 'ada', max = '5'] = process.argv.slice(2);

/** Counts a request of the user `name`, and returns whether it is within the limit of this minute. */
async function isAllowed(name, limit) {
  // A path allows only some characters, and a user name may contain any.
  const directory = `/rate/${createHash('sha256').update(name).digest('hex')}`;
  const minute = Math.floor(Date.now() / 60_000);
  const counter = `${directory}/${minute}`;
  // A flood of requests beyond the limit causes no writes.
  if (((await client.get(counter))?.json() ?? 0) >= limit) return false;
  const { value } = await client.count(counter, 1);
  if (value === 1) {
    // The previous minute stays, for machines whose clocks are behind.
    for await (const old of client.list(directory)) {
      if (Number(old) < minute - 1) await client.delete(`${directory}/${old}`);
    }
  }
  return value <= limit;
}

try {
  client = await connect();
  console.log((await isAllowed(user, Number(max))) ? 'allowed' : 'too many');
} catch (error) {
  if (!(error instanceof ClusterError)) throw error;
  // Without the cluster the count is unknown. This program denies the request; yours may prefer to allow it.
  console.error(`denied: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client?.close();
}
