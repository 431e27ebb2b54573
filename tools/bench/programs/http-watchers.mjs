// Opens server-sent event watches, one per connection: `node tools/bench/programs/http-watchers.mjs
// COUNT GLOB ADDRESS`. Prints `ready` once all are established. The body of each change must be the
// time at which it was sent. When stdin closes, prints the event count and latency as a line of
// JSON.
import { connect } from 'node:net';
import { performance } from 'node:perf_hooks';
import { quantile } from '../statistics.mjs';

const [count, glob, address] = process.argv.slice(2);
const [host, port] = address.split(':');
const connectBatchSize = 200;
const request = `GET /v1/watch?glob=${glob} HTTP/1.1\r\nHost: ${address}\r\nAccept: text/event-stream\r\n\r\n`;
const tookMs = [];

for (let open = 0; open < Number(count); open += connectBatchSize) {
  const batchSize = Math.min(connectBatchSize, Number(count) - open);
  await Promise.all(Array.from({ length: batchSize }, watchOne));
}
console.log('ready');
process.stdin.on('end', () => {
  tookMs.sort((a, b) => a - b);
  const [p50Ms, p99Ms] = [0.5, 0.99].map((part) => Math.round(quantile(tookMs, part)));
  console.log(JSON.stringify({ events: tookMs.length, p50Ms, p99Ms }));
  process.exit();
});
process.stdin.resume();

/** Resolves on the first event id, after which the watch receives changes. */
function watchOne() {
  const socket = connect({ host, port: Number(port) });
  socket.setEncoding('latin1');
  socket.write(request);
  return new Promise((resolve, reject) => {
    socket.on('close', () => reject(new Error('a watch connection closed')));
    socket.on('error', reject);
    socket.on('data', (text) => {
      if (text.includes('\nid: ')) resolve();
      for (const [, sentMs] of text.matchAll(/"body":"([0-9.]+)"/g)) {
        tookMs.push(performance.timeOrigin + performance.now() - Number(sentMs));
      }
    });
  });
}
