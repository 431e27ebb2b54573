// Runs one target in a worker thread, so that an endless loop or an exhausted heap becomes a finding.
import { Worker } from 'node:worker_threads';

export const targetNames = [
  'native',
  'doozer',
  'peer',
  'commands',
  'http',
  'http2',
  'instance-response',
  'dns',
  'txn',
  'documents',
  'etcd-messages',
  'xml',
  'ini',
  'log',
  'snapshot',
  'snapshot-blocks',
  'saved-history',
  'backup',
  'options',
  'files',
  'glob',
  'roster',
];

export const targetUrl = (name) => new URL(`./targets/${name}.mjs`, import.meta.url).href;

const heapMbMax = 512;
/** The same stack size as on the main thread, where the parsers run in production. */
const stackSizeMb = 1;
const pollMs = 100;

/** CPU time of all threads. Unlike wall time, it does not depend on what else the machine does. */
export function cpuMs() {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1000;
}

/**
 * Runs the cases from `first` on until `cases` are done or `seconds` of CPU time are used. Findings with the same
 * cause are reported once. A hang or a crash of the worker ends the run.
 */
export function fuzz({ name, url, seed, first = 0, cases, seconds, hangMs = 20_000, ...hooks }) {
  // The current case, and the index of its parser.
  const progress = new Int32Array(new SharedArrayBuffer(8)).fill(-1);
  const printsInput = hooks.onInput !== undefined;
  const worker = new Worker(new URL('./worker.mjs', import.meta.url), {
    workerData: { url, seed, first, cases, seconds, progress, printsInput },
    resourceLimits: { maxOldGenerationSizeMb: heapMbMax, stackSizeMb },
    execArgv: [],
  });
  const startMs = cpuMs();
  const findings = [];
  let parsers = [];
  let counts = null;
  let failure = 'a promise never settled';

  const report = (kind, detail, number, parserIndex) => {
    const command = `npm run fuzz -- ${name} --seed ${seed} --case ${number}`;
    const finding = { kind, detail, case: number, parser: parsers[parserIndex], command };
    findings.push(finding);
    hooks.onFinding?.(finding);
  };

  let seen = { number: -1, atMs: startMs };
  const watchdog = setInterval(() => {
    if (progress[0] !== seen.number) seen = { number: progress[0], atMs: cpuMs() };
    else if (seen.number >= 0 && cpuMs() - seen.atMs > hangMs) {
      failure = `no result after ${hangMs} ms of CPU time`;
      void worker.terminate();
    }
  }, pollMs);

  worker.on('message', (message) => {
    if (message.type === 'ready') parsers = message.parsers;
    else if (message.type === 'input') hooks.onInput(message.text);
    else if (message.type === 'done') counts = message.counts;
    else report(message.kind, message.detail, message.number, message.parserIndex);
  });
  worker.on('error', (error) => {
    failure = error;
  });
  return new Promise((resolve, reject) => {
    worker.on('exit', () => {
      clearInterval(watchdog);
      const [number, parserIndex] = progress;
      if (number < 0) return reject(new Error(`cannot load target ${name}`, { cause: failure }));
      if (counts === null) report(kindOf(failure), failure.stack ?? failure, number, parserIndex);
      const inputs = number - first + 1;
      resolve({ inputs, cpuMs: cpuMs() - startMs, counts: counts ?? {}, findings });
    });
  });
}

function kindOf(failure) {
  if (typeof failure === 'string') return 'hang';
  return failure.code === 'ERR_WORKER_OUT_OF_MEMORY' ? 'memory' : 'exception';
}
