// Drives a simulation, draining the microtask queue after each action.
import { enableCompileCache } from 'node:module';
import { compileCache } from '../lib/files.mjs';

/** Loads the simulator, which needs the installed packages. */
export async function load() {
  enableCompileCache(compileCache);
  return { sim: await import('../../sim/index.ts') };
}

// Node drains microtasks between immediates, so a whole batch of steps needs only one event loop
// iteration.
const stepsPerIteration = 64;

/** Steps until the run is over. */
export function drive(run) {
  return new Promise((done) => {
    let over = false;
    const step = () => {
      if (!over && !run.step()) over = true;
    };
    const scheduleBatch = () => {
      if (over) return done();
      for (let i = 0; i < stepsPerIteration; i++) setImmediate(step);
      setImmediate(scheduleBatch);
    };
    scheduleBatch();
  });
}

/** Half of the seeds of a plain `--backup` batch are image runs. */
export const isImageRun = (seed, { images, backup, etcd, oldCopies, replicas } = {}) =>
  images || (backup && !etcd && !oldCopies && !replicas && seed % 4 >= 2);

function createRun(sim, seed, wanted, options) {
  if (isImageRun(seed, wanted)) return new sim.ImageRun(seed, options);
  if (wanted?.repair) return new sim.RepairRun(seed, options);
  if (wanted?.supervised) return new sim.SupervisedRun(seed, options);
  return new sim.Run(sim.drawPlan(seed, wanted), options);
}

/** Runs one seed. An unhandled promise rejection fails the run. */
export async function runSeed({ sim }, seed, { wanted, ...options } = {}) {
  const run = createRun(sim, seed, wanted, options);
  const onUnhandledRejection = (error) => run.fail(error);
  process.on('unhandledRejection', onUnhandledRejection);
  try {
    await drive(run);
  } finally {
    process.off('unhandledRejection', onUnhandledRejection);
  }
  return run.outcome();
}
