// Generates and checks the cases of one target. A case depends only on the seed and on its number.
//
// A target exports `parsers`, each with:
//   name
//   generate(random)    returns an input: bytes, a string, or an object with a `size` in bytes
//   run(input, random)  returns whether the parser accepted the input, and throws on a finding
//   weight              its share of the cases; default 1
import { inspect } from 'node:util';
import { getHeapStatistics } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { Mismatch } from './check.mjs';
import { createRandom } from './random.mjs';
import { cpuMs } from './supervisor.mjs';

const { url, seed, first, cases = Infinity, seconds = Infinity, progress } = workerData;

// The CPU and memory budgets grow linearly with the input. Inputs reach 80 KiB, so quadratic work
// takes seconds and exceeds them.
const cpuBudgetMs = (size) => 400 + size / 200;
const memoryBudget = (size) => 64 * 1024 * 1024 + size * 1000;
/** Compilation and garbage collection can exceed a budget once, but not in every attempt. */
const attempts = 4;

const { parsers } = await import(url);
const lottery = parsers.flatMap(({ weight = 1 }, index) => Array(weight).fill(index));
const counts = Object.fromEntries(parsers.map(({ name }) => [name, { accepted: 0, rejected: 0 }]));
const causes = new Set();
parentPort.postMessage({ type: 'ready', parsers: parsers.map(({ name }) => name) });

function memoryInUse() {
  const { external_memory, used_heap_size } = getHeapStatistics();
  return external_memory + used_heap_size;
}

/** Runs the parser on one input. Returns a description of the bug that it exposes, or null. */
async function check(parser, input, number) {
  const size = input.size ?? input.length;
  for (let attempt = 1; ; attempt++) {
    // Wall time is cheaper to read, and is enough to select the cases that need a measurement.
    const now = attempt === 1 ? () => performance.now() : cpuMs;
    const [memoryBefore, startMs] = [memoryInUse(), now()];
    const accepted = await parser.run(input, createRandom(seed, number, 1));
    const [ms, bytes] = [now() - startMs, memoryInUse() - memoryBefore];
    if (attempt === 1) counts[parser.name][accepted ? 'accepted' : 'rejected']++;
    const isLarge = bytes > memoryBudget(size);
    if (!isLarge && ms <= cpuBudgetMs(size)) return null;
    if (attempt < attempts) continue;
    return isLarge
      ? { kind: 'memory', detail: `${bytes} bytes allocated for ${size} bytes of input` }
      : { kind: 'slow', detail: `${Math.round(ms)} ms of CPU time for ${size} bytes of input` };
  }
}

function findingOf(error) {
  const detail = String(error?.stack ?? error).slice(0, 3000);
  const [headline] = detail.split('\n');
  if (error instanceof Mismatch) return { kind: 'mismatch', detail, cause: headline };
  const frames = String(error?.stack).match(/^ +at .*/gm) ?? [headline];
  return { kind: 'exception', detail, cause: frames.slice(0, 3).join() };
}

function show(input) {
  if (input instanceof Uint8Array) return `hex ${Buffer.from(input).toString('hex')}`;
  return typeof input === 'string' ? JSON.stringify(input) : inspect(input, { depth: 6 });
}

Error.stackTraceLimit = 8;
const endMs = cpuMs() + seconds * 1000;
for (let number = first; number < first + cases; number++) {
  if (number % 16 === 15 && cpuMs() >= endMs) break;
  const random = createRandom(seed, number, 0);
  const parserIndex = random.pick(lottery);
  const parser = parsers[parserIndex];
  progress.set([number, parserIndex]);
  const input = parser.generate(random);
  if (workerData.printsInput) {
    parentPort.postMessage({ type: 'input', text: `${parser.name}: ${show(input)}` });
  }
  const finding = await check(parser, input, number).catch(findingOf);
  if (finding === null) continue;
  const cause = `${parserIndex} ${finding.cause ?? finding.kind}`;
  if (!causes.has(cause)) parentPort.postMessage({ ...finding, number, parserIndex });
  causes.add(cause);
}
parentPort.postMessage({ type: 'done', counts });
