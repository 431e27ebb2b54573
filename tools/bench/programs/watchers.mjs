// Watches: `node tools/bench/programs/watchers.mjs WATCHES CLIENTS all|own|put ADDRESS`. Nobody reads those of `all`, each of all that
// puts change, and of `own`, each of a file of its own, the first of one that changes. `put`: each of a file that paced-puts.mjs
// changes, and read. Says `ready` when the node has them all.
import { room } from '../dist.mjs';
import { pathOf } from '../folder.mjs';
import { keyOf } from './closed-loop.mjs';

const { connect } = await room('client/connect');

const [watches, clients] = process.argv.slice(2, 4).map(Number);
const [mode, address] = process.argv.slice(4);
const open = [];
const read = async (watch) => {
  for await (const _ of watch);
};
for (let i = 0; i < clients; i++) {
  const client = await connect({ addresses: [address], openTimeoutMs: 60_000 });
  const from = (await client.rev()) + 1;
  for (let n = i; n < watches; n += clients) {
    const own = n === 0 ? keyOf(0) : `/watched/${n}`;
    const glob = { all: '/bench/**', own, put: pathOf(n) }[mode];
    const watch = client.watch(glob, { from });
    open.push(mode === 'put' ? read(watch) : watch);
  }
  // Answered behind them.
  await client.rev();
}
console.log('ready');
process.stdin.on('end', () => process.exit());
process.stdin.resume();
