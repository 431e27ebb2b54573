const doozer = require('doozer');
const { startCluster } = require('doozer/node');
const scenario = require('./scenario.cjs');

test.each(['useRealTimers', 'useFakeTimers'])('works after %s', async (timers) => {
  jest[timers]();
  const cluster = await startCluster(1);
  try {
    await scenario(doozer, cluster.uri);
    const client = await cluster.connect();
    await cluster.nodes[0].crash();
    await expect(client.get('/a', { timeoutMs: 50 })).rejects.toBeInstanceOf(doozer.ClusterError);
    await cluster.nodes[0].start();
    expect(await client.getJson('/json', { timeoutMs: 30_000 })).toEqual({ a: 1 });
  } finally {
    await cluster.stop();
  }
  await expect(cluster.nodes[0].start()).rejects.toBeInstanceOf(doozer.ClusterError);
});
