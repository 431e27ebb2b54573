// Concurrent HTTP clients that each take one unique number: `node key-takers.mjs doozer|etcd
// CLIENTS ADDRESS...`. With etcd, each retries a compare-and-swap on a counter for up to a minute.
// Prints { takers, tookMs, perS, requests }, where `takers` is the number of clients that
// succeeded. Fails if two clients get the same number.
import { Agent, request } from 'node:http';

const [system, count, ...addresses] = process.argv.slice(2);
const counter = Buffer.from('bench-counter').toString('base64');
const limitMs = 60_000;
const pauseMsMax = 2000;
let requests = 0;

function sendRequest(agent, address, method, path, body) {
  requests += 1;
  const at = address.lastIndexOf(':');
  const to = { host: address.slice(0, at), port: address.slice(at + 1), agent, method, path };
  return new Promise((resolve, reject) => {
    const asked = request(to, (response) => {
      let text = '';
      response.on('data', (chunk) => {
        text += chunk;
      });
      response.on('end', () => {
        if (response.statusCode === 200) resolve(text);
        else reject(new Error(`${response.statusCode} ${text}`));
      });
    });
    asked.on('error', reject);
    asked.end(body);
  });
}

const systems = {
  doozer: {
    warm: (agent, address) => sendRequest(agent, address, 'GET', '/v1/tree/?local'),
    take: async (agent, address) =>
      Number(await sendRequest(agent, address, 'POST', '/v1/keys/bench?form=number')),
  },
  etcd: {
    warm: (agent, address) =>
      sendRequest(agent, address, 'POST', '/v3/kv/range', JSON.stringify({ key: counter })),
    take: async (agent, address) => {
      const post = async (what, body) =>
        JSON.parse(
          await sendRequest(agent, address, 'POST', `/v3/kv/${what}`, JSON.stringify(body)),
        );
      for (let pauseMs = 10; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
        const [found] = (await post('range', { key: counter })).kvs ?? [];
        const next = 1 + (found === undefined ? 0 : Number(Buffer.from(found.value, 'base64')));
        const value = Buffer.from(String(next)).toString('base64');
        const { succeeded } = await post('txn', {
          compare: [{ key: counter, target: 'MOD', mod_revision: found?.mod_revision ?? 0 }],
          success: [{ request_put: { key: counter, value } }],
        });
        if (succeeded === true) return next;
        // Without a randomised backoff, contention would let almost no client succeed.
        await new Promise((resolve) => setTimeout(resolve, Math.random() * pauseMs));
      }
    },
  },
};

const { take, warm } = systems[system];
const clients = Array.from({ length: Number(count) }, (_, i) => ({
  agent: new Agent({ keepAlive: true, maxSockets: 1 }),
  address: addresses[i % addresses.length],
}));
// Open the connections before timing starts.
for (const { agent, address } of clients) await warm(agent, address);
requests = 0;
const beganMs = performance.now();
const keys = [];
const all = clients.map(async ({ address, agent }) => keys.push(await take(agent, address)));
const timeout = new Promise((resolve) => setTimeout(resolve, limitMs));
await Promise.race([Promise.all(all), timeout]);
const tookMs = performance.now() - beganMs;
const takers = keys.length;
if (new Set(keys).size !== takers) throw new Error('two clients have the same number');
console.log(JSON.stringify({ takers, tookMs, perS: (takers / tookMs) * 1000, requests }));
process.exit();
