// Walks /bench with the client library of the build under test (BENCH_CHECKOUT): `depth` times to warm
// up, and then `depth` times more. Its arguments and output are those of peerload's `op=walk`.
import { loadModule } from '../load-module.mjs';

const words = Object.fromEntries(process.argv.slice(2).map((word) => word.split('=')));
const [depth, keys, size] = [words.depth, words.keys, words.size].map(Number);
const { connect } = await loadModule('client/connect');
const client = await connect({ addresses: words.addrs.split(',') });
const print = (message) => console.log(JSON.stringify(message));

async function walk() {
  let [files, bytes] = [0, 0];
  for await (const { body } of client.walk('/bench/**')) {
    files++;
    bytes += body.length;
  }
  if (files !== keys || bytes !== keys * size) {
    throw new Error(`read ${files} files with ${bytes} bytes, expected ${keys} files`);
  }
}

for (let i = 0; i < depth; i++) await walk();
print({ measuring: true });
const [cpu, beganMs] = [process.cpuUsage(), performance.now()];
for (let i = 0; i < depth; i++) await walk();
const { user, system } = process.cpuUsage(cpu);
print({ measured: true });
print({ seconds: (performance.now() - beganMs) / 1000, cpuSeconds: (user + system) / 1e6 });
await client.close();
