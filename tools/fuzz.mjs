// `npm run fuzz`: feeds mutated input to every hand-written parser. See docs/internals/fuzzing.md.
import { parseArgs } from 'node:util';
import { fuzz, targetNames, targetUrl } from './fuzz/supervisor.mjs';
import { ensureInstalled } from './lib/ensure.mjs';

const usage = `usage: npm run fuzz -- [options] [TARGET...]
  TARGET         ${targetNames.join(', ')} (default: all)
  --seconds N    CPU time for each target (default 10)
  --cases N      a fixed number of inputs for each target instead
  --seed N       selects the inputs; "random" picks a seed and prints it (default 1)
  --case N       runs only this input, and prints it`;

function refuse(reason) {
  console.error(`${reason}\n${usage}`);
  process.exit(2);
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        seconds: { type: 'string' },
        cases: { type: 'string' },
        seed: { type: 'string', default: '1' },
        case: { type: 'string' },
        help: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    return refuse(error.message);
  }
}

const { values: options, positionals } = readArguments();

function integer(name, min) {
  const text = options[name];
  if (text === undefined) return undefined;
  if (/^[0-9]{1,9}$/.test(text) && Number(text) >= min) return Number(text);
  return refuse(`--${name} is "${text}"; it must be an integer from ${min} to 999999999`);
}

if (options.help) {
  console.log(usage);
  process.exit(0);
}
const unknown = positionals.find((name) => !targetNames.includes(name));
if (unknown !== undefined) refuse(`unknown target "${unknown}"`);
if (['seconds', 'cases', 'case'].filter((name) => options[name] !== undefined).length > 1) {
  refuse('--seconds, --cases and --case exclude each other');
}
const seed = options.seed === 'random' ? Math.floor(Math.random() * 1e9) : integer('seed', 0);
const only = integer('case', 0);
const cases = only === undefined ? integer('cases', 1) : 1;
const seconds = cases === undefined ? (integer('seconds', 1) ?? 10) : undefined;
if (only !== undefined && positionals.length !== 1) refuse('--case needs exactly one target');
await ensureInstalled();

for (const name of positionals.length > 0 ? positionals : targetNames) {
  const { counts, cpuMs, findings, inputs } = await fuzz({
    name,
    url: targetUrl(name),
    seed,
    first: only,
    cases,
    seconds,
    onInput: only === undefined ? undefined : console.log,
    onFinding: ({ command, detail, kind, parser }) =>
      console.log(`FAILED ${name}/${parser}: ${kind}\n${detail}\nreproduce: ${command}\n`),
  });
  const cpu = `${(cpuMs / 1000).toFixed(1)} s of CPU`;
  console.log(`${name}: seed ${seed}, ${inputs} inputs, ${cpu}, ${findings.length} findings`);
  for (const [parser, { accepted, rejected }] of Object.entries(counts)) {
    console.log(`  ${parser}: ${accepted} accepted, ${rejected} rejected`);
  }
  if (findings.length > 0) process.exitCode = 1;
}
