// Takes locks with the client library of the build under test (BENCH_CHECKOUT). Its arguments, input
// and output are those of peerload's `op=lock`.
import { createInterface } from 'node:readline';
import { loadModule } from '../load-module.mjs';
import { parseLoadArgs } from './closed-loop.mjs';

const { addrs, clients: count } = parseLoadArgs(process.argv.slice(2));
const { connect } = await loadModule('client/connect');
const clients = await Promise.all(
  Array.from({ length: count }, (_, i) =>
    connect({ addresses: [addrs[i % addrs.length]], onlyThese: true, openTimeoutMs: 20_000 }),
  ),
);
let [left, acquired, lastToken] = [0, 0, 0];

async function contend(client) {
  while (left-- > 0) {
    const { token, release } = await client.lock('/bench/lock');
    if (token <= lastToken) throw new Error(`token ${token} follows token ${lastToken}`);
    lastToken = token;
    acquired++;
    await release();
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  [left, acquired] = [Number(line), 0];
  const [cpu, beganMs] = [process.cpuUsage(), performance.now()];
  await Promise.all(clients.map(contend));
  const { user, system } = process.cpuUsage(cpu);
  const seconds = (performance.now() - beganMs) / 1000;
  console.log(JSON.stringify({ acquired, seconds, cpuSeconds: (user + system) / 1e6 }));
}
await Promise.all(clients.map((client) => client.close()));
