// `npm run sim:mutants`: injects known bugs, one at a time, into the source as Node loads it, and
// fails unless each is caught: by the test file that it names, or else by the simulator.
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { ensureInstalled } from './lib/ensure.mjs';
import { applyMutant, MutantFile } from './sim/mutant-file.ts';
import { mutants } from './sim/mutants/index.mjs';
import { findCatchingSeed } from './sim/seed-search.mjs';
import { startTestRunner } from './sim/test-runner.mjs';

const usage = `usage: npm run sim:mutants -- [options] [ID ...]

  --test FILE    run this test file instead of the one that each mutant names
  --simulator    run the simulator, even for mutants that name a test file
  --seeds N      maximum simulator runs per mutant (default 200)
  --from N       the first seed (default 1)
  --workers N    number of simulator processes (default: one per core)
  --list         describe each mutant and its source, without running it
  --check        only check that each mutant still applies to the source
  --json FILE    also write the results as JSON`;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    test: { type: 'string' },
    simulator: { type: 'boolean', default: false },
    seeds: { type: 'string', default: '200' },
    from: { type: 'string', default: '1' },
    workers: { type: 'string' },
    list: { type: 'boolean', default: false },
    check: { type: 'boolean', default: false },
    json: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
if (options.help) {
  console.log(usage);
  process.exit(0);
}
const chosen = mutants.filter(({ id }) => positionals.length === 0 || positionals.includes(id));
const unknown = positionals.filter((id) => !mutants.some((mutant) => mutant.id === id));
if (unknown.length > 0) {
  console.error(`Unknown mutant: ${unknown.join(', ')}`);
  process.exit(2);
}

const idWidth = Math.max(...chosen.map(({ id }) => id.length));
if (options.list) {
  for (const { id, bug, source } of chosen) {
    console.log(`${id.padEnd(idWidth)} ${bug}${source === undefined ? '' : ` (${source})`}`);
  }
  process.exit(0);
}

await ensureInstalled();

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

const mutantFile = new MutantFile();
process.on('exit', () => mutantFile.remove());
let testRunner;
const unmutatedFailures = new Map();

const createResult = (outcome, detail) => ({ outcome, detail });

/** A patch that uses a renamed identifier crashes the code instead of injecting its bug. */
function classifyFailure(where, message) {
  const isCrash = /ReferenceError|SyntaxError|TypeError|is not (a function|defined)/.test(message);
  return createResult(isCrash ? 'BROKEN' : 'caught', `${where}: ${message.split('\n')[0]}`);
}

async function runTest(mutant, file) {
  testRunner ??= await startTestRunner(mutantFile.path);
  if (!unmutatedFailures.has(file)) unmutatedFailures.set(file, await testRunner.findFailure(file));
  const unrelated = unmutatedFailures.get(file);
  if (unrelated !== null)
    return createResult('BROKEN', `${file} fails without the mutant: ${unrelated.message}`);
  const failure = await mutantFile.withMutant(mutant, () => testRunner.findFailure(file));
  if (failure === null) return createResult('SURVIVED', `${file} passes`);
  // A mutant must fail an assertion, because a timeout could as well be the machine's fault.
  if (failure.title === null || /timed out (in|waiting for)/i.test(failure.message))
    return createResult('BROKEN', `${file} hangs or does not load: ${failure.message}`);
  return classifyFailure(`${file} > ${failure.title}`, failure.message);
}

async function runSimulator(mutant) {
  const from = Number(options.from);
  const search = {
    mutantFile: mutantFile.path,
    wanted: mutant.wanted,
    from,
    end: from + Number(options.seeds),
    workers: options.workers === undefined ? undefined : Number(options.workers),
  };
  const failure = await mutantFile.withMutant(mutant, () => findCatchingSeed(search));
  if (failure === null) return createResult('SURVIVED', `${options.seeds} runs pass`);
  return classifyFailure(`run ${failure.seed - from + 1}, ${failure.checker}`, failure.message);
}

/** Injects each patch that names a test alone, so that no mechanism's test stands in for another's. */
async function runMutant(mutant) {
  if (options.test !== undefined) return runTest(mutant, options.test);
  if (options.simulator || mutant.test === undefined) return runSimulator(mutant);
  const { id, also = [], ...main } = mutant;
  for (const patch of also.filter(({ test }) => test !== undefined)) {
    const result = await runTest({ id, ...patch }, patch.test);
    if (result.outcome !== 'caught') return result;
  }
  return runTest({ id, ...main }, main.test);
}

const results = [];
for (const mutant of chosen) {
  const result = await runMutant(mutant);
  results.push({ id: mutant.id, ...result });
  console.log(`${mutant.id.padEnd(idWidth)} ${result.outcome}: ${result.detail.slice(0, 240)}`);
}
await testRunner?.close();

const missed = results.filter(({ outcome }) => outcome !== 'caught');
console.log(`\n${results.length - missed.length} of ${results.length} caught`);
for (const { id, outcome } of missed) console.error(`${outcome}: ${id}`);
if (options.json !== undefined)
  writeFileSync(options.json, `${JSON.stringify(results, null, 1)}\n`);
// vitest sets the exit code when a test fails, which is the expected result here.
process.exitCode = missed.length === 0 ? 0 : 1;
