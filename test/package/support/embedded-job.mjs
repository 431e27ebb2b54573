// Runs an embedded node, and checks that the native add-ons work without their install scripts.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { connect } from 'doozer';
import { startCluster } from 'doozer/node';

const requireFromDoozer = createRequire(import.meta.resolve('doozer'));
assert.match(String(requireFromDoozer('bufferutil').mask), /native code/);
assert.equal(requireFromDoozer('koffi').load(null).func('int getpid()')(), process.pid);

const cluster = await startCluster(1);
try {
  const client = await connect(cluster.uri);
  await client.setJson('/port', 80);
  assert.equal(await client.getJson('/port'), 80);
  await client.close();
} finally {
  await cluster.stop();
}
