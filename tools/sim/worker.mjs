// A worker process for batch.mjs. Receives ranges of seeds from its parent and reports the results.
import './inject-mutant.ts';
import { load, runSeed } from './drive.mjs';

// Errors are routine in simulated runs, and capturing their stack traces is expensive.
Error.stackTraceLimit = 0;
const build = await load();
const { addCounts } = build.sim;

process.on('message', async ({ from, count, stopAtFirst, wanted }) => {
  const counts = {};
  const failures = [];
  let actions = 0;
  let madeUpMs = 0;
  let runs = 0;
  for (let seed = from; seed < from + count; seed++) {
    const outcome = await runSeed(build, seed, { wanted });
    runs++;
    addCounts(counts, outcome.happened);
    actions += outcome.actions;
    madeUpMs += outcome.madeUpMs;
    if (outcome.violation === null) continue;
    failures.push({ seed, ...outcome.violation });
    if (stopAtFirst) break;
  }
  process.send({ from, runs, counts, failures, actions, madeUpMs });
});
process.on('disconnect', () => process.exit(0));
process.send('ready');
