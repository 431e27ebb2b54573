// Measures what service heartbeats cost the leader, through the client library and over HTTP.
// 10,000 instances of 500 services hold 10 s leases and renew them three times per lease.

import { pause } from '../../lib/rig.mjs';
import { startHelper } from '../helpers.mjs';
import { startCpuMeter, sum } from '../kernel.mjs';
import { connectTo } from '../nodes.mjs';
import { startCluster } from '../systems/start.mjs';

const instances = 10_000;
const services = 500;
const processes = 2;
/**
 * Client count per helper program. Each client has ten instances, which the library renews
 * together.
 */
const clientsByProgram = { registrants: 1000, 'http-beats': 1000 };

export const servicesCase = {
  name: 'services',
  about: '10,000 instances of 500 services on leases of 10 s',
  systems: ['doozer'],
  metrics: [
    { key: 'leaderCores', unit: '', target: { most: 0.4 } },
    { key: 'httpLeaderCores', unit: '', target: { most: 0.4 } },
    { key: 'entries', unit: '' },
  ],
  open: async (stage) => ({
    round: async () => {
      const library = await measureHeartbeats(stage, 'registrants');
      const http = await measureHeartbeats(stage, 'http-beats');
      // A busy machine sends fewer heartbeats than planned, so scale the result.
      const part = http.beats / ((stage.options.secs * instances * 3) / 10);
      const leaderCores = library.leaderCores / stage.options.filesPart;
      return { ...library, leaderCores, httpLeaderCores: http.leaderCores / part, part, http };
    },
    close: async () => {},
  }),
};

async function measureHeartbeats(stage, program) {
  const cluster = await startCluster(stage);
  const helpers = [];
  try {
    const { addresses } = cluster;
    const { filesPart, secs } = stage.options;
    const count = Math.ceil(instances * filesPart);
    const [clients, share] = [clientsByProgram[program] * filesPart, count].map((n) =>
      Math.ceil(n / processes),
    );
    const leader = await cluster.leader();
    const idle = await measureCores(cluster, secs);
    const env = { BENCH_CHECKOUT: stage.contender.stand.checkout };
    const starting = Array.from({ length: processes }, async (_, i) => {
      const words = [clients, share, i * share, services, ...addresses];
      helpers.push(await startHelper(program, words, env));
    });
    await Promise.all(starting);
    const client = await connectTo(...addresses);
    const at = async () => (await client.admin.status()).commitIndex;
    const before = await at();
    const beats = trackHeartbeatCounts(helpers);
    // Each helper prints its count once a second.
    await pause(1500);
    const beatsBefore = beats();
    const busy = await measureCores(cluster, secs);
    const sent = beats() - beatsBefore;
    const entries = (await at()) - before;
    let registered = 0;
    for await (const _ of client.walk('/service/*/*')) registered++;
    await client.close();
    if (registered < count)
      throw new Error(`${program}: only ${registered} of ${count} instances are registered`);
    return { leaderCores: busy[leader] - idle[leader], entries, beats: sent, busy, idle };
  } finally {
    await Promise.all(helpers.map((helper) => helper.kill()));
    await cluster.end();
  }
}

async function measureCores(cluster, seconds) {
  const cores = startCpuMeter(cluster.pids());
  await pause(seconds * 1000);
  return cores();
}

/** Returns a function that sums the heartbeat counts last printed by the helpers. */
function trackHeartbeatCounts(helpers) {
  const counts = helpers.map(() => 0);
  for (const [i, { child }] of helpers.entries()) {
    child.stdout.on('data', (text) => {
      counts[i] = Number(/(\d+)\n$/.exec(text)?.[1] ?? counts[i]);
    });
  }
  return () => sum(counts);
}
