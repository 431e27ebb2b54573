// The longest time that each kind of request holds a node's event loop, at its limits or at ten times its usual size.
// STALLS=NAME,... in the environment selects scenarios.
import { etcdScenarios } from '../stalls/etcd.mjs';
import { leaseScenarios } from '../stalls/leases.mjs';
import { Probe } from '../stalls/probe.mjs';
import { readScenarios } from '../stalls/reads.mjs';
import { watchScenarios } from '../stalls/watches.mjs';
import { wireScenarios } from '../stalls/wire.mjs';
import { writeScenarios } from '../stalls/writes.mjs';

/**
 * A scenario is { name, figures, run, files?, env?, etcd? }. It gets a new node with `files` files, and `run(probe)` records
 * each of `figures`: a stall if the key ends in `Ms`, the CPU time added to a write if it ends in `Us`.
 */
const all = [
  ...writeScenarios,
  ...readScenarios,
  ...watchScenarios,
  ...leaseScenarios,
  ...wireScenarios,
  ...etcdScenarios,
];
const selected = process.env.STALLS?.split(',');
const unknown = selected?.find((name) => !all.some((scenario) => scenario.name === name));
if (unknown !== undefined) {
  throw new Error(
    `STALLS names "${unknown}"; choose from ${all.map(({ name }) => name).join(', ')}`,
  );
}
const scenarios = all.filter(({ name }) => selected?.includes(name) ?? true);

const metricOf = (key) =>
  key.endsWith('Us')
    ? { key, unit: 'us', target: { most: 500 } }
    : { key, unit: 'ms', target: { most: 50 } };

export const stallsCase = {
  name: 'stalls',
  about: 'the longest CPU time of one event loop iteration, by kind of request',
  systems: ['doozer'],
  metrics: scenarios.flatMap(({ figures }) => figures.map(metricOf)),
  rounds: ({ rounds }) => Math.min(rounds, 3),
  open: async (stage) => ({ round: () => runScenarios(stage), close: async () => {} }),
};

/** A scenario that fails counts as an error of the round, and the others still run. */
async function runScenarios(stage) {
  const figures = {};
  const failures = [];
  for (const scenario of scenarios) {
    const probe = new Probe(stage, scenario, figures);
    try {
      await probe.start();
      await scenario.run(probe);
    } catch (error) {
      failures.push(`${scenario.name}: ${error.message.slice(0, 300).trim()}`);
    } finally {
      await probe.close();
    }
  }
  return { ...figures, errors: failures.length, firstError: failures.join('; ') };
}
