// Opens watches, and prints `ready` once the node has them all: `node
// tools/bench/programs/watchers.mjs WATCHES CLIENTS all|own|put ADDRESS`.
// - `all`: each watches every file that the load writes, and is never read.
// - `own`: each watches a different file, and is never read. Only the first file changes.
// - `put`: each watches one file that paced-puts.mjs writes, and is read.

import { benchFilePath } from '../folder.mjs';
import { loadModule } from '../load-module.mjs';
import { keyOf } from './closed-loop.mjs';

const { connect } = await loadModule('client/connect');

const [watches, clients] = process.argv.slice(2, 4).map(Number);
const [mode, address] = process.argv.slice(4);
const open = [];
const read = async (watch) => {
  for await (const _ of watch);
};
for (let i = 0; i < clients; i++) {
  const client = await connect({ addresses: [address], openTimeoutMs: 60_000 });
  const from = (await client.revision()) + 1;
  for (let n = i; n < watches; n += clients) {
    const own = n === 0 ? keyOf(0) : `/watched/${n}`;
    const glob = { all: '/bench/**', own, put: benchFilePath(n) }[mode];
    const watch = client.watch(glob, { from });
    open.push(mode === 'put' ? read(watch) : watch);
  }
  // The node handles this request after the watch requests.
  await client.revision();
}
console.log('ready');
process.stdin.on('end', () => process.exit());
process.stdin.resume();
