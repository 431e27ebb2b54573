// A closed-loop load generator that uses the client library of the build under test (BENCH_CHECKOUT),
// with peerload's arguments and output: `node native-load.mjs addrs=HOST:PORT,... op=put clients=64
// ...`. One process runs `clients` clients, each with `depth` outstanding calls.
import { loadModule } from '../load-module.mjs';
import { closedLoop, now, parseLoadArgs } from './closed-loop.mjs';

const { connect } = await loadModule('client/connect');
const spec = parseLoadArgs(process.argv.slice(2));
const { depth, size, addrs } = spec;
const body = new Uint8Array(size).map((_, i) => (i * 31) & 255);
const timeoutMs = spec.patienceMs;
const terms = { timeoutMs, ...(spec.ttlSecs > 0 && { ttlMs: spec.ttlSecs * 1000 }) };
const createTerms = { ...terms, ifAbsent: true };

function write(client, key) {
  if (spec.op === 'create') return client.set(key, body, createTerms);
  if (spec.op === 'count')
    return spec.ttlSecs > 0 ? client.countInWindow(key, 1, terms) : client.count(key, 1, terms);
  return client.set(key, body, terms);
}

await closedLoop(spec, async (address) => {
  // List the other nodes too, so that the client can fail over.
  const addresses = [address, ...addrs.filter((other) => other !== address)];
  const client = await connect({ addresses, openTimeoutMs: 20_000 });
  return { run: (loop) => Promise.all(Array.from({ length: depth }, () => runOne(client, loop))) };
});

async function runOne(client, loop) {
  for (let next = loop.next(); next !== null; next = loop.next()) {
    const sentMs = now();
    try {
      if (next.put) await write(client, next.key);
      else await client.get(next.key, { timeoutMs });
      loop.ok(sentMs);
    } catch (error) {
      await loop.failed(error);
    }
  }
}
