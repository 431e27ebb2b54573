// Registers INSTANCES service instances in total, numbered from FIRST: `node
// tools/bench/programs/registrants.mjs CLIENTS INSTANCES FIRST SERVICES ADDRESS...`. Prints `ready`
// once all are registered, and keeps them alive until it is killed.
import { room } from '../dist.mjs';

const { connect } = await room('client/connect');

const [clients, instances, first, services] = process.argv.slice(2, 6).map(Number);
const addresses = process.argv.slice(6);
const atOnce = 100;

async function register(place) {
  const turned = [...addresses.slice(place % addresses.length), ...addresses];
  const client = await connect({ addresses: turned, openTimeoutMs: 60_000 });
  const registered = [];
  for (let i = first + place; i < first + instances; i += clients) {
    const address = `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}:8080`;
    registered.push(client.register(`service-${i % services}`, { address }));
  }
  await Promise.all(registered);
}

for (let place = 0; place < clients; place += atOnce) {
  const some = Math.min(atOnce, clients - place);
  await Promise.all(Array.from({ length: some }, (_, i) => register(place + i)));
}
console.log('ready');
process.stdin.on('end', () => process.exit());
process.stdin.resume();
