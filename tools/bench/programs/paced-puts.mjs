// Sends puts at a steady rate over a few connections: `node tools/bench/programs/paced-puts.mjs
// RATE FILES BYTES ADDRESS`. Prints `ready` once started. When stdin closes, prints the achieved
// rate as a line of JSON.
import { performance } from 'node:perf_hooks';
import { benchFileBody, benchFilePath } from '../folder.mjs';
import { loadModule } from '../load-module.mjs';

const { connect } = await loadModule('client/connect');

const [rate, files, valueBytes] = process.argv.slice(2, 5).map(Number);
const address = process.argv[5];
const everyMs = 1;
const inFlightMax = 4000;
const connections = 8;

const clients = await Promise.all(
  Array.from({ length: connections }, () =>
    connect({ addresses: [address], openTimeoutMs: 60_000 }),
  ),
);
let [n, inFlight, done] = [0, 0, 0];
const beganMs = performance.now();
const timer = setInterval(() => {
  const due = Math.floor(((performance.now() - beganMs) / 1000) * rate);
  while (n < due && inFlight < inFlightMax) {
    const client = clients[n % connections];
    inFlight++;
    client
      .set(benchFilePath((n * 7919) % files), benchFileBody(n, valueBytes))
      .then(() => done++)
      .finally(() => inFlight--);
    n++;
  }
}, everyMs);
console.log('ready');
process.stdin.on('end', () => {
  clearInterval(timer);
  const perSecond = Math.round(done / ((performance.now() - beganMs) / 1000));
  console.log(JSON.stringify({ perSecond }));
  process.exit();
});
process.stdin.resume();
