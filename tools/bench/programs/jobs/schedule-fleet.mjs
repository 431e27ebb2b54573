// One process of a fleet with empty schedules: COUNT EXPRESSION ADDRESS. For each line of input, it prints the
// number of runs and the longest delay since the line before.
import { createInterface } from 'node:readline';
import { loadModule } from '../../load-module.mjs';

const [count, expression, address] = process.argv.slice(2);
const { connect } = await loadModule('client/connect');
const client = await connect({ addresses: [address] });
let figures = { runCount: 0, lateMs: 0 };
const run = ({ due }) => {
  figures.runCount++;
  figures.lateMs = Math.max(figures.lateMs, Date.now() - due);
};
for (let i = 0; i < count; i++)
  void client.schedule(`/jobs/${i}`, expression, run, { onRetry: () => {} });
console.log('ready');
for await (const _ of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(figures));
  figures = { runCount: 0, lateMs: 0 };
}
process.exit();
