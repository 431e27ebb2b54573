// Follows /bench/shop.yaml with `config`, and watches /bench/event, on each of many connections.
// Prints the time at which the last connection has received each event.
import { z } from 'zod';
import { loadModule } from '../load-module.mjs';

const [count, ...addresses] = process.argv.slice(2);
const { connect } = await loadModule('client/connect');
const schema = z.object({ workers: z.number(), origins: z.array(z.string()) });
let receivedCount = 0;

async function watch(events) {
  for await (const _ of events)
    if (++receivedCount % Number(count) === 0)
      console.log(performance.timeOrigin + performance.now());
}

for (let i = 0; i < Number(count); i++) {
  const client = await connect({ addresses: [addresses[i % addresses.length]], onlyThese: true });
  await client.config('/bench/shop.yaml', schema);
  void watch(client.watch('/bench/event', { from: (await client.revision()) + 1 }));
}
console.log('ready');
process.stdin.resume().on('end', () => process.exit());
