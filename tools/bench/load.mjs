// Runs a load generator and parses its output.
import { createInterface } from 'node:readline';
import { startCpuMeter, sum } from './kernel.mjs';
import { start } from './processes.mjs';
import { quantile } from './statistics.mjs';

/** Extra time that a load generator gets to connect and to wait for its last responses. */
const slackMs = 60_000;

/**
 * Starts a load generator.
 *
 * @param tool { command, words, env } from toolchain.mjs.
 * @param spec Its arguments:
 * { addrs: string[], op, clients, depth, secs, warm, size, keys, patienceMs, bins }.
 * @returns `measuring` and `measured` resolve at the start and end of the measurement, and `result`
 * with { opsPerS, p50Ms, p99Ms, ..., bins }. `stop` ends the run early.
 */
export function startLoad(tool, spec) {
  const words = Object.entries(spec).map(([name, value]) => `${name}=${value}`);
  const load = start(tool.command, [...tool.words, ...words], { env: tool.env ?? {} });
  const bins = [];
  let last = null;
  let stderr = '';
  const [begun, over] = [promise(), promise()];
  load.child.stderr.on('data', (chunk) => {
    stderr = (stderr + chunk).slice(-2000);
  });
  createInterface({ input: load.child.stdout }).on('line', (line) => {
    const message = parseLine(line);
    if (message === null) stderr += line;
    else if (message.measuring === true) begun.resolve();
    else if (message.measured === true) over.resolve();
    else if (message.bin !== undefined) bins.push([message.bin, message.tookMs]);
    else last = message;
  });
  const result = waitWithTimeout(load, spec).then((status) => {
    const error = new Error(`the load generator exited with status ${status}: ${stderr}`);
    begun.reject(error);
    over.reject(error);
    if (status !== 0 || last === null) throw error;
    return { ...last, bins };
  });
  result.catch(() => {});
  const stop = () => load.child.stdin.end();
  return { measuring: begun.promise, measured: over.promise, result, stop };
}

/** Returns `null` for a line that is not JSON, such as a library's log output. */
function parseLine(line) {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}

/** Creates a deferred promise whose rejection may go unhandled. */
function promise() {
  const deferred = {};
  deferred.promise = new Promise((resolve, reject) => {
    deferred.resolve = resolve;
    deferred.reject = reject;
  });
  deferred.promise.catch(() => {});
  return deferred;
}

async function waitWithTimeout(load, { secs = 0, warm = 0, op }) {
  // An open-ended run has no timeout, because the caller stops it.
  const endless = secs === 0 && op !== 'fill';
  const timer = endless ? null : setTimeout(() => load.kill(), (secs + warm) * 1000 + slackMs);
  const status = await load.ended;
  clearTimeout(timer);
  return status;
}

/**
 * Runs a load to completion, and adds the cores that the processes `pids` used during the
 * measurement.
 *
 * @throws Error if no request succeeded.
 */
export async function runLoad(tool, spec, pids) {
  const load = startLoad(tool, spec);
  await load.measuring;
  const cores = startCpuMeter(pids);
  await load.measured;
  const nodeCores = cores();
  const { bins, ...result } = await load.result;
  if (result.ops === 0) throw new Error(`no request succeeded: ${result.firstError}`);
  return { ...result, nodeCores, nodesCores: sum(nodeCores), bins };
}

/** Writes each key once. */
export async function fill(tool, spec) {
  const { errors } = await startLoad(tool, { ...spec, op: 'fill', clients: 64, depth: 1 }).result;
  if (errors > 0) throw new Error(`${errors} of ${spec.keys} keys could not be written`);
}

/** Summarises the latencies of the 100 ms bins whose end time in ms satisfies `isWanted`. */
export function summariseBins(bins, isWanted) {
  const wanted = bins.filter(([endMs]) => isWanted(endMs));
  const times = wanted.flatMap(([, of]) => of).sort((a, b) => a - b);
  return {
    ops: times.length,
    seconds: wanted.length / 10,
    opsPerS: wanted.length === 0 ? 0 : (times.length / wanted.length) * 10,
    p50Ms: quantile(times, 0.5),
    p99Ms: quantile(times, 0.99),
    maxMs: times.at(-1) ?? 0,
  };
}
