// Microbenchmarks for the stages of a put in the build under test (BENCH_CHECKOUT): `node micro.mjs
// DIRECTORY MS`. Each warms up for MS and then runs for MS. DIRECTORY holds the write-ahead log.
// Prints one line of JSON with the nanoseconds per operation, by name.
import { codecs } from './micro/codecs.mjs';
import { raftTurns } from './micro/raft-turns.mjs';
import { trees } from './micro/trees.mjs';
import { walAppends } from './micro/wal-appends.mjs';

const [folder, msText] = process.argv.slice(2);
const ms = Number(msText);
const took = {};

/** Holds the result of `run`, so that the JIT cannot eliminate the work. */
let sink = null;

const cpuMs = () => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};

/**
 * Calls `run` repeatedly and records CPU time, including GC, because wall time would depend on the
 * machine's load.
 * @param operations The number of operations per call.
 */
function measure(name, operations, run) {
  const spend = (limitMs) => {
    const beganMs = cpuMs();
    let calls = 0;
    let passedMs = 0;
    while (passedMs < limitMs) {
      for (let i = 0; i < 8; i++) sink = run();
      calls += 8;
      passedMs = cpuMs() - beganMs;
    }
    return (passedMs * 1e6) / (calls * operations);
  };
  spend(ms);
  took[name] = spend(ms);
}

/** Like `measure`, but uses wall time, for operations that wait for the disk. */
async function measureWaiting(name, operations, run) {
  const spend = async (limitMs) => {
    const beganMs = performance.now();
    let calls = 0;
    while (performance.now() - beganMs < limitMs) {
      await run();
      calls++;
    }
    return ((performance.now() - beganMs) * 1e6) / (calls * operations);
  };
  await spend(ms);
  took[name] = await spend(ms);
}

/** A group may fail on a build with different modules. The other groups still run. */
const faults = [];
for (const group of [
  () => codecs(measure),
  () => trees(measure),
  () => raftTurns(measure),
  () => walAppends(folder, measureWaiting),
]) {
  try {
    await group();
  } catch (error) {
    faults.push(String(error.stack).split('\n').slice(0, 2).join(' '));
  }
}
if (sink === undefined) throw new Error('a microbenchmark returned nothing');
console.log(JSON.stringify({ ...took, errors: faults.length, firstError: faults.join('; ') }));
