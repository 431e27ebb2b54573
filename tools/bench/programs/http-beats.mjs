// Sends service heartbeats over HTTP, three per instance in each 10 s lease: `node
// tools/bench/programs/http-beats.mjs CONNECTIONS INSTANCES FIRST SERVICES ADDRESS...`. Prints
// `ready` once all instances are registered, then the heartbeat count every second.
import { Agent, request } from 'node:http';

const [connections, instances, first, services] = process.argv.slice(2, 6).map(Number);
const addresses = process.argv.slice(6);
const everyMs = 10_000 / 3;

const agent = new Agent({ keepAlive: true });
let answered = 0;

function sendHeartbeat(connectionIndex, i) {
  const [host, port] = addresses[connectionIndex % addresses.length].split(':');
  const body = `{"address":"10.${i >> 16}.${(i >> 8) & 255}.${i & 255}:8080"}`;
  const path = `/v1/tree/service/service-${i % services}/i-${i}?length=10s`;
  return new Promise((done, failed) => {
    request({ agent, host, port, method: 'PUT', path }, (response) => {
      response.resume().on('end', done);
      answered++;
      if (response.statusCode > 201) failed(new Error(`status ${response.statusCode}`));
    })
      .on('error', failed)
      .end(body);
  });
}

/** Sends the heartbeats of one connection's share of the instances, forever. */
async function runHeartbeats(connectionIndex, registered) {
  for (let round = 0; ; round++) {
    const beganMs = performance.now();
    let sent = 0;
    const own = Math.ceil(instances / connections);
    for (let i = first + connectionIndex; i < first + instances; i += connections) {
      // The next heartbeat makes up for a failed one.
      await sendHeartbeat(connectionIndex, i).catch((error) => {
        if (round === 0) throw error;
        console.error(error.message);
      });
      sent++;
      // Spread the heartbeats evenly, as if they came from many machines.
      const leftMs = round === 0 ? 0 : beganMs + (sent / own) * everyMs - performance.now();
      if (leftMs > 1) await new Promise((then) => setTimeout(then, leftMs));
    }
    if (round === 0) registered();
  }
}

await Promise.all(
  Array.from(
    { length: connections },
    (_, connectionIndex) =>
      new Promise((registered, failed) => runHeartbeats(connectionIndex, registered).catch(failed)),
  ),
);
console.log('ready');
setInterval(() => console.log(answered), 1000);
process.stdin.on('end', () => process.exit());
process.stdin.resume();
