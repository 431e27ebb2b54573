// Registers INSTANCES service instances in total, numbered from FIRST: `node
// tools/bench/programs/registrants.mjs CLIENTS INSTANCES FIRST SERVICES ADDRESS...`. Prints `ready`
// once all are registered, and keeps them alive until it is killed.
import { loadModule } from '../load-module.mjs';

const { connect } = await loadModule('client/connect');

const [clients, instances, first, services] = process.argv.slice(2, 6).map(Number);
const addresses = process.argv.slice(6);
const atOnce = 100;

async function register(index) {
  const rotated = [...addresses.slice(index % addresses.length), ...addresses];
  const client = await connect({ addresses: rotated, openTimeoutMs: 60_000 });
  const registered = [];
  for (let i = first + index; i < first + instances; i += clients) {
    const address = `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}:8080`;
    registered.push(client.register(`service-${i % services}`, { address }));
  }
  await Promise.all(registered);
}

for (let index = 0; index < clients; index += atOnce) {
  const some = Math.min(atOnce, clients - index);
  await Promise.all(Array.from({ length: some }, (_, i) => register(index + i)));
}
console.log('ready');
process.stdin.on('end', () => process.exit());
process.stdin.resume();
