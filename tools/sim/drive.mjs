// Drives a simulation, draining the microtask queue after each action.
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { top } from '../files.mjs';

/** Loads the simulator from a build, which may be a mutated copy. */
export async function load(dist) {
  return { sim: await import(pathToFileURL(join(resolve(top, dist), 'src/sim/index.js')).href) };
}

// Node drains microtasks between immediates, so a whole batch of steps needs only one event loop
// iteration.
const lot = 64;

/** Steps until the run is over. */
export function drive(run) {
  return new Promise((done) => {
    let over = false;
    const step = () => {
      if (!over && !run.step()) over = true;
    };
    const turn = () => {
      if (over) return done();
      for (let i = 0; i < lot; i++) setImmediate(step);
      setImmediate(turn);
    };
    turn();
  });
}

/** Runs one seed. An unhandled promise rejection fails the run. */
export async function runSeed({ sim }, seed, { wanted, ...options } = {}) {
  const plan = sim.drawPlan(seed, wanted);
  const run = new sim.Run(plan, options);
  const unheard = (error) => run.fail(error);
  process.on('unhandledRejection', unheard);
  try {
    await drive(run);
  } finally {
    process.off('unhandledRejection', unheard);
  }
  return run.outcome();
}
