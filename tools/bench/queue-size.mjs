// Measures what a queued job of 256 bytes adds to a node's memory, its quota and the backup.
//   npm run build && node tools/bench/queue-size.mjs
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempDisposableSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'doozer';

const jobCount = 40_000;
/** Random, so that the backup cannot compress it away. With its quotes it has 256 bytes. */
const createData = () => crypto.getRandomValues(Buffer.alloc(127)).toString('hex');

using directory = mkdtempDisposableSync(join(tmpdir(), 'queue-size-'));
const store = join(directory.path, 'store');
mkdirSync(store);
const bin = join(import.meta.dirname, '../../bin');
execFileSync(process.execPath, [join(bin, 'doozer.js'), 'backup', 'init', store]);
// The backup's process inherits the probe, and needs its channel.
const probe = `if (process.argv.includes('--listen')) {
  process.on('message', () => { gc(); gc(); process.send(process.memoryUsage()); });
  process.channel.unref();
}`;
const uri = '127.0.77.1:8046';
using node = spawn(
  process.execPath,
  [
    ...['--expose-gc', '--import', `data:text/javascript,${encodeURIComponent(probe)}`],
    ...[join(bin, 'doozerd.js'), '--listen', uri, '--web', 'false', '--history', '10'],
    ...['--data-dir', join(directory.path, 'data'), '--backup', store, '--log-level', 'error'],
  ],
  { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] },
);
const client = await connect({ uri });
const queue = client.queue('/queues/hooks');

async function addJobs() {
  for (let added = 0; added < jobCount; added += 64)
    await Promise.all(Array.from({ length: 64 }, () => queue.add(createData())));
}

async function measure() {
  // The history is trimmed, and the backup written, once a second.
  await sleep(12_000);
  node.send('measure');
  const [{ arrayBuffers, heapUsed }] = await once(node, 'message');
  const usage = await client.admin.usage('/queues', 0);
  const files = readdirSync(store, { recursive: true, withFileTypes: true });
  return {
    memory: heapUsed + arrayBuffers,
    quota: usage.reduce((sum, { bytes }) => sum + bytes, 0),
    backup: files
      .filter((file) => file.isFile())
      .reduce((sum, file) => sum + statSync(join(file.parentPath, file.name)).size, 0),
  };
}

// The first round fills the node's caches.
await addJobs();
const before = await measure();
await addJobs();
const added = await measure();
const stop = new AbortController();
let runCount = 0;
await queue.work(() => ++runCount === 2 * jobCount && stop.abort(), {
  concurrency: 256,
  signal: stop.signal,
});
const drained = await measure();

const perJob = (bytes) => Math.round(bytes / jobCount);
console.table({
  'memory while it waits': perJob(added.memory - before.memory),
  'quota while it waits': perJob(added.quota - before.quota),
  'backup, for its add': perJob(added.backup - before.backup),
  'backup, for its run': perJob((drained.backup - added.backup) / 2),
});
await client.close();
node.kill();
await once(node, 'exit');
