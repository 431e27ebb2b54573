// `npm run sim`: simulates a cluster deterministically from a seed. docs/internals/simulator.md
// explains the output.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { ensureInstalled } from './lib/ensure.mjs';
import { top } from './lib/files.mjs';
import { batch } from './sim/batch.mjs';
import { isImageRun, load, runSeed } from './sim/drive.mjs';

const usage = `usage: npm run sim -- [options]

  --seed N       run one seed and print a line per event
  --quiet        with --seed: print only the result
  --shrink       with --seed: minimise a failing run and print the remaining steps
  --runs N       number of runs (default 200)
  --minutes M    run for this many minutes instead
  --from N       the first seed; "random" picks one and prints it (default 1)
  --old-copies   roll machines back to reverted data directories
  --replicas     add replicas to every run (default: every fourth run)
  --shards       add workers that share jobs and a schedule
  --queues       replace the clients with the workers of a queue, also with a wrong clock
  --expiry       add clients that write files with a time to live, also across downtime, wrong clocks and finish-upgrade
  --backup       take a backup, lose all machines, and restore each cluster from it; half of
                 the seeds are those of --images
  --images       start machines from disk images, or move the backup, amid other faults
  --etcd         replace most clients with etcd clients, which use gRPC
  --members      like --etcd, with etcd's member calls in every run (default: about every third)
  --repair       form a cluster from one name, and lose voters and links without an operator
  --supervised   supervise a program with "doozer run --one" on three machines
  --resume       continue the last --resume batch and add to its counts
  --workers N    number of processes (default: one per core)
  --no-floors    do not require minimum counts of rare events, for small batches
  --json         print the report as one line of JSON`;

/** The maximum number of runs for shrinking. */
const shrinkRunsMax = 400;

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string' },
    quiet: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
    runs: { type: 'string' },
    minutes: { type: 'string' },
    from: { type: 'string', default: '1' },
    'old-copies': { type: 'boolean', default: false },
    backup: { type: 'boolean', default: false },
    images: { type: 'boolean', default: false },
    replicas: { type: 'boolean', default: false },
    shards: { type: 'boolean', default: false },
    queues: { type: 'boolean', default: false },
    expiry: { type: 'boolean', default: false },
    etcd: { type: 'boolean', default: false },
    members: { type: 'boolean', default: false },
    repair: { type: 'boolean', default: false },
    supervised: { type: 'boolean', default: false },
    resume: { type: 'boolean', default: false },
    workers: { type: 'string' },
    'no-floors': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

if (options.help) {
  console.log(usage);
  process.exit(0);
}
await ensureInstalled();
const wanted = {
  oldCopies: options['old-copies'],
  backup: options.backup,
  images: options.images,
  replicas: options.replicas,
  shards: options.shards,
  queues: options.queues,
  expiry: options.expiry,
  etcd: options.etcd || options.members,
  members: options.members,
  repair: options.repair,
  supervised: options.supervised,
};
const alone = ['images', 'repair', 'supervised'].find((name) => options[name]);
if (alone && (options.shrink || Object.values(wanted).filter(Boolean).length > 1)) {
  console.error(`--${alone} cannot be combined with --shrink or another kind of run`);
  process.exit(2);
}
process.exitCode =
  options.seed === undefined ? await runMany() : await runOne(parseInteger('seed'));

function parseInteger(name) {
  const number = Number(options[name]);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  console.error(`--${name} is "${options[name]}"; it must be a non-negative integer`);
  process.exit(2);
}

async function runOne(seed) {
  if (options.shrink && isImageRun(seed, wanted)) {
    console.error(`seed ${seed} is an image run, which has no plan to shrink; omit --shrink`);
    return 2;
  }
  const build = await load();
  const listener = options.quiet || options.shrink ? undefined : (line) => console.log(line);
  const outcome = await runSeed(build, seed, { listener, wanted });
  if (outcome.violation !== null && options.shrink)
    return shrinkFailure(build, seed, outcome.violation);
  printOutcome(outcome);
  return outcome.violation === null ? 0 : 1;
}

function printOutcome({ seed, violation, actions, madeUpMs, fingerprint }) {
  const how = violation === null ? 'clean' : `FAILED ${violation.message}`;
  const size = `${actions} actions, ${(madeUpMs / 1000).toFixed(1)} simulated s, ${fingerprint}`;
  console.log(`seed ${seed}: ${how}\n${size}`);
}

async function shrinkFailure(build, seed, { checker }) {
  const plan = build.sim.drawPlan(seed, wanted);
  const fails = async (left) =>
    (await runSeed(build, seed, { left, wanted })).violation?.checker === checker;
  const left = await build.sim.shrink(plan, fails, shrinkRunsMax);
  const outcome = await runSeed(build, seed, {
    left,
    wanted,
    listener: (line) => console.log(line),
  });
  printOutcome(outcome);
  console.log(`${JSON.stringify(plan.shape)}`);
  for (const at of left.steps) console.log(`step ${at}: ${JSON.stringify(plan.steps[at])}`);
  console.log(`tasks: ${[...left.tasks].join(' ') || 'none'}`);
  return 1;
}

function createState() {
  const from =
    options.from === 'random' ? Math.floor(Math.random() * 2 ** 31) : parseInteger('from');
  return {
    from,
    next: from,
    runs: 0,
    seconds: 0,
    counts: {},
    failures: [],
    actions: 0,
    madeUpMs: 0,
  };
}

function loadState(file) {
  return options.resume && existsSync(file)
    ? JSON.parse(readFileSync(file, 'utf8'))
    : createState();
}

function saveState(file, state) {
  if (!options.resume) return;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.part`, JSON.stringify(state));
  renameSync(`${file}.part`, file);
}

async function runMany() {
  const file = join(top, 'tmp', 'sim.json');
  const { sim } = await load();
  const state = loadState(file);
  const before = state.seconds;
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1000;
  const endSeconds = options.minutes === undefined ? Infinity : Number(options.minutes) * 60;
  const end =
    options.minutes === undefined
      ? state.next + (options.runs === undefined ? 200 : parseInteger('runs'))
      : Infinity;
  let reportedAt = 0;
  await batch({
    wanted,
    from: state.next,
    ...(options.workers !== undefined && { workers: parseInteger('workers') }),
    runsLeft: (next) => (seconds() < endSeconds ? end - next : 0),
    onResult: ({ from, runs, counts, failures, actions, madeUpMs }) => {
      state.next = Math.max(state.next, from + runs);
      state.runs += runs;
      state.actions += actions;
      state.madeUpMs += madeUpMs;
      state.seconds = before + seconds();
      sim.addCounts(state.counts, counts);
      for (const failure of failures) {
        state.failures.push(failure);
        console.log(`seed ${failure.seed}: FAILED ${failure.message}`);
      }
      if (seconds() - reportedAt < 15) return;
      reportedAt = seconds();
      saveState(file, state);
      if (!options.json)
        console.log(
          `${state.runs} runs, ${state.failures.length} failed, ${(state.runs / state.seconds).toFixed(1)} per second`,
        );
    },
  });
  saveState(file, state);
  return report(sim, state);
}

function report(sim, state) {
  const blind = options['no-floors'] ? [] : sim.findCoverageGaps(state.counts, state.runs, wanted);
  const perSecond = state.runs / state.seconds;
  if (options.json) {
    console.log(JSON.stringify({ ...state, perSecond, blind }));
  } else {
    console.log(
      `\n${state.runs} runs from seed ${state.from}: ${state.failures.length} failed; ${perSecond.toFixed(1)} a second, ${(state.madeUpMs / 1000 / state.seconds).toFixed(0)} times real time, ${Math.round(state.actions / state.seconds)} actions a second`,
    );
    const names = Object.keys(state.counts).sort();
    for (const name of names) {
      const count = state.counts[name];
      console.log(
        `${name.padEnd(24)} ${String(count).padStart(10)}  ${((count * 1e6) / state.runs).toFixed(0).padStart(12)} per million runs`,
      );
    }
  }
  for (const spot of blind) console.error(`coverage too low: ${spot}`);
  for (const { seed, message } of state.failures.slice(0, 20)) {
    const also = `${wanted.oldCopies ? ' --old-copies' : ''}${wanted.backup ? ' --backup' : ''}${wanted.replicas ? ' --replicas' : ''}${wanted.shards ? ' --shards' : ''}${wanted.queues ? ' --queues' : ''}${wanted.expiry ? ' --expiry' : ''}${wanted.etcd ? ' --etcd' : ''}${wanted.members ? ' --members' : ''}${alone ? ` --${alone}` : ''}`;
    console.error(`npm run sim -- --seed ${seed}${also}   # ${message.split('\n')[0]}`);
  }
  return state.failures.length > 0 || blind.length > 0 ? 1 : 0;
}
