// Simulates open web view pages: `node tools/bench/programs/web-viewers.mjs COUNT WEB LIST...`.
// Each of COUNT streams subscribes to the lists and to the cluster view. Prints `ready` once all
// are open. When stdin closes, prints the frames and bytes per page per second as a line of JSON.
import { performance } from 'node:perf_hooks';
import { WebSocket } from 'ws';

const count = Number(process.argv[2]);
const [web, ...lists] = process.argv.slice(3);
let [frames, bytes] = [0, 0];

await Promise.all(
  Array.from({ length: count }, async () => {
    const socket = new WebSocket(`ws://${web}/$live`);
    await new Promise((resolve, reject) => socket.once('open', resolve).once('error', reject));
    const requests = [
      { kind: 'hello', from: null, cluster: null },
      ...lists.map((list) => ({ kind: 'open', list, pages: 1 })),
      { kind: 'cluster', on: true },
    ];
    for (const request of requests) socket.send(JSON.stringify(request));
    await new Promise((resolve) => socket.once('message', resolve));
    socket.on('message', (data) => {
      frames += 1;
      bytes += data.length;
    });
  }),
);
const beganMs = performance.now();
console.log('ready');
process.stdin.on('end', () => {
  const seconds = (performance.now() - beganMs) / 1000;
  const each = (value) => Math.round(value / count / seconds);
  console.log(JSON.stringify({ frames: each(frames), bytes: each(bytes) }));
  process.exit();
});
process.stdin.resume();
