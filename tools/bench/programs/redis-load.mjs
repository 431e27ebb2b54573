// The loop of native-load.mjs for Redis, with `op=create`. All clients connect to the first address, the primary.
import { createClient } from 'redis';
import { closedLoop, now, parseLoadArgs } from './closed-loop.mjs';

const spec = parseLoadArgs(process.argv.slice(2));
const body = Buffer.from(new Uint8Array(spec.size).map((_, i) => (i * 31) & 255));
const terms = { condition: 'NX', expiration: { type: 'EX', value: spec.ttlSecs } };

await closedLoop(spec, async () => {
  const client = await createClient({ url: `redis://${spec.addrs[0]}` }).connect();
  return { run: (loop) => run(client, loop) };
});

async function run(client, loop) {
  for (let next = loop.next(); next !== null; next = loop.next()) {
    const sentMs = now();
    try {
      // Both commands leave in one packet. With one of the two replicas, a majority has the write.
      const [result] = await Promise.all([client.set(next.key, body, terms), client.wait(1, 0)]);
      if (result !== 'OK') throw new Error(`SET returned ${result}`);
      loop.ok(sentMs);
    } catch (error) {
      await loop.failed(error);
    }
  }
}
