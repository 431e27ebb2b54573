// Runs many clients, each with a lease and files attached to it: `node
// tools/bench/programs/lease-holders.mjs CLIENTS FILES LENGTH_MS NAME ADDRESS...`. Prints `ready`
// once all files exist, and renews the leases until it is killed.
import { loadModule } from '../load-module.mjs';

const { connect } = await loadModule('client/connect');

const [clients, files, lengthMs] = process.argv.slice(2, 5).map(Number);
const name = process.argv[5];
const addresses = process.argv.slice(6);
const atOnce = 25;

async function hold(index) {
  const client = await connect({ addresses, openTimeoutMs: 60_000, requestTimeoutMs: 60_000 });
  const lease = await client.grant(lengthMs);
  lease.lost.addEventListener('abort', () =>
    console.error(`${name}: ${lease.lost.reason.message}`),
  );
  for (let file = 0; file < files; file++) {
    await client.set(`/leased/${name}-${index}/${file}`, 'x', { lease });
  }
}

for (let index = 0; index < clients; index += atOnce) {
  const some = Math.min(atOnce, clients - index);
  await Promise.all(Array.from({ length: some }, (_, i) => hold(index + i)));
}
console.log('ready');
process.stdin.on('end', () => process.exit());
process.stdin.resume();
