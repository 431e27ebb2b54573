// Prints the bytes that three workers write to their plan for each new file among 4,000.
import { once } from 'node:events';
import { pause, poll } from '../../../lib/rig.mjs';
import { loadModule } from '../../load-module.mjs';

const [address, root] = process.argv.slice(2);
const { connect, put } = await loadModule('client/connect');
/** The new files include one rewrite of the plan. */
const [oldCount, newCount] = [3900, 130];
const clients = await Promise.all([1, 2, 3].map(() => connect({ addresses: [address] })));
const [client] = clients;
const puts = Array.from({ length: oldCount }, (_, i) => put(`${root}/tenants/t${i}`, ''));
while (puts.length > 0) await client.transact({ ifTrue: puts.splice(0, 100) });
const running = new Set();
const task = async ({ name, signal }) => {
  running.add(name);
  await once(signal, 'abort');
  running.delete(name);
};
for (const one of clients) void one.share(`${root}/job`, { each: `${root}/tenants/*` }, task);
console.log('ready');
const isSettled = async () => {
  const plan = await client.getJson(`${root}/job/.share/workers/plan`);
  return plan?.workers.length === clients.length && running.size === oldCount;
};
await poll('the job to settle', isSettled, { everyMs: 500, timeoutMs: 120_000 });
await pause(1000);

const from = (await client.revision()) + 1;
for (let i = 0; i < newCount; i++) {
  await client.set(`${root}/tenants/new${i}`, '');
  await poll('the task to start', () => running.has(`new${i}`), { everyMs: 5 });
}
let bytes = 0;
const to = await client.nop();
for await (const { body } of client.watch(`${root}/job/.share/workers/*`, { from, to }))
  bytes += body.length;
console.log(JSON.stringify({ planBytes: bytes / newCount }));
process.exit();
