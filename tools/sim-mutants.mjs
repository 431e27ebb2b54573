// `npm run sim:mutants`: injects known bugs, one at a time, into a temporary copy of the build, and
// counts the seeds that the simulator needs to detect each. The real build is never modified.
import { cpSync, mkdirSync, readFileSync, rmSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ensureBuilt } from './ensure.mjs';
import { top } from './files.mjs';
import { batch } from './sim/batch.mjs';
import { load, runSeed } from './sim/drive.mjs';
import { later, mutants } from './sim/mutants/index.mjs';

const usage = `usage: npm run sim:mutants -- [options] [ID ...]

  --seeds N      maximum runs per mutant (default 10000)
  --from N       the first seed (default 1)
  --workers N    number of processes (default: one per core)
  --list         describe each mutant and its source, without running it
  --check        only check that each mutant still applies to the build
  --allow-survivors  exit with 0 even if some mutants are not caught
  --later        include mutants that the simulator cannot catch yet
  --json FILE    also write the results as JSON
  --dist FOLDER  use another build`;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string', default: '10000' },
    from: { type: 'string', default: '1' },
    workers: { type: 'string' },
    list: { type: 'boolean', default: false },
    check: { type: 'boolean', default: false },
    'allow-survivors': { type: 'boolean', default: false },
    later: { type: 'boolean', default: false },
    json: { type: 'string' },
    dist: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
if (options.help) {
  console.log(usage);
  process.exit(0);
}
if (options.dist === undefined && !options.list) await ensureBuilt();
const dist = options.dist ?? 'dist';
const all = options.later || positionals.length > 0 ? [...mutants, ...later] : mutants;
const chosen = all.filter(({ id }) => positionals.length === 0 || positionals.includes(id));
const unknown = positionals.filter((id) => !all.some((mutant) => mutant.id === id));
if (unknown.length > 0) {
  console.error(`Unknown mutant: ${unknown.join(', ')}`);
  process.exit(2);
}

if (options.list) {
  for (const { id, bug, source } of chosen) {
    console.log(`${id.padEnd(34)} ${bug}${source === undefined ? '' : ` (${source})`}`);
  }
  process.exit(0);
}

/** `also` holds edits to other files, which disable mechanisms that would mask the bug. */
const getPatches = ({ file, edits, also = [] }) => [{ file, edits }, ...also];

/**
 * Returns the mutated files. Each edit must match exactly once; otherwise the mutant is out of
 * date.
 */
function applyMutant(mutant) {
  return getPatches(mutant).map(({ file, edits }) => {
    let text = readFileSync(join(top, dist, file), 'utf8');
    if (edits.length === 0) throw new Error(`${mutant.id} changes nothing`);
    for (const [find, replace] of edits) {
      const count = text.split(find).length - 1;
      if (count !== 1) throw new Error(`${mutant.id} matches ${file} ${count} times: ${find}`);
      text = text.replace(find, () => replace);
    }
    return { file, text };
  });
}

function copyWith({ id }, files) {
  const folder = join('tmp', 'mutants', `${id}-${process.pid}`);
  rmSync(join(top, folder), { recursive: true, force: true });
  mkdirSync(join(top, folder), { recursive: true });
  cpSync(join(top, dist, 'src'), join(top, folder, 'src'), { recursive: true });
  for (const { file, text } of files) {
    unlinkSync(join(top, folder, file));
    writeFileSync(join(top, folder, file), text);
  }
  return folder;
}

/** Returns the failure with the lowest seed in [from, end), or `null`. */
async function firstFailure(folder, wanted, from, end) {
  let caught = null;
  await batch({
    dist: folder,
    wanted,
    from,
    chunkSize: 10,
    stopAtFirst: true,
    ...(options.workers !== undefined && { workers: Number(options.workers) }),
    runsLeft: (next) => (caught === null ? end - next : 0),
    onResult: ({ failures: [first] }) => {
      if (first !== undefined && (caught === null || first.seed < caught.seed)) caught = first;
    },
  });
  return caught;
}

/** A seed that also fails on the unmodified build does not count as catching the mutant. */
const unmutated = await load(dist);
const isClean = async (seed, wanted) =>
  (await runSeed(unmutated, seed, { wanted })).violation === null;

async function runMutant(mutant) {
  const folder = copyWith(mutant, applyMutant(mutant));
  const from = Number(options.from);
  const end = from + Number(options.seeds);
  const { wanted } = mutant;
  const passedOver = [];
  let caught = null;
  try {
    for (let next = from; next < end; next = caught.seed + 1) {
      caught = await firstFailure(folder, wanted, next, end);
      if (caught === null || (await isClean(caught.seed, wanted))) break;
      passedOver.push(caught.seed);
    }
  } finally {
    rmSync(join(top, folder), { recursive: true, force: true });
  }
  if (caught !== null && passedOver.includes(caught.seed)) caught = null;
  return {
    id: mutant.id,
    bug: mutant.bug,
    source: mutant.source ?? null,
    seeds: caught === null ? null : caught.seed - from + 1,
    seed: caught?.seed ?? null,
    checker: caught?.checker ?? null,
    message: caught?.message.split('\n')[0] ?? null,
    runs: (caught?.seed ?? end - 1) - from + 1,
    passedOver,
  };
}

let staleCount = 0;
for (const mutant of chosen) {
  try {
    applyMutant(mutant);
  } catch (error) {
    staleCount++;
    console.error(error.message);
  }
}
if (options.check || staleCount > 0) {
  console.log(`${chosen.length} mutants, ${staleCount} do not apply`);
  process.exit(staleCount === 0 ? 0 : 1);
}

/** A patch that uses a renamed identifier crashes the node instead of injecting its bug. */
const isBroken = ({ message }) =>
  /ReferenceError|SyntaxError|is not a function/.test(message ?? '');

const table = [];
for (const mutant of chosen) {
  const result = await runMutant(mutant);
  table.push(result);
  const how =
    result.seeds === null
      ? `SURVIVED ${result.runs} runs`
      : `${result.seeds} seeds, ${result.checker}`;
  console.log(
    `${result.id.padEnd(28)} ${how}${result.message === null ? '' : `: ${result.message.slice(0, 140)}`}`,
  );
}
const taken = table.flatMap(({ seeds }) => (seeds === null ? [] : [seeds])).sort((a, b) => a - b);
const median = taken[Math.floor((taken.length - 1) / 2)] ?? 0;
console.log(
  `\n${taken.length} of ${table.length} caught; seeds: median ${median}, max ${taken.at(-1) ?? 0}`,
);
if (options.json !== undefined) writeFileSync(options.json, `${JSON.stringify(table, null, 1)}\n`);
const broken = table.filter(isBroken);
for (const { id } of broken)
  console.error(`${id} crashes instead of injecting its bug; update its patch`);
const isComplete = taken.length === table.length || options['allow-survivors'];
process.exitCode = isComplete && broken.length === 0 ? 0 : 1;
