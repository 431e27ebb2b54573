// Shared code of the Node.js load generators. Arguments, keys and output match peerload
// (peers/peerload/load.go).
import { performance } from 'node:perf_hooks';
import { benchFilePath } from '../folder.mjs';

const errorPauseMs = 1;
const binMs = 100;
/** Each sample takes 16 bytes. */
const samplesMax = 20_000_000;
const defaults = {
  op: 'put',
  clients: '64',
  depth: '1',
  secs: '5',
  warm: '2',
  size: '256',
  keys: '10000',
  patienceMs: '10000',
  bins: '0',
  grouped: '0',
  ttlSecs: '0',
};

export const now = () => performance.now();

/** @returns { addrs, op, clients, depth, secs, warm, size, keys, patienceMs, bins, ... } */
export function parseLoadArgs(args) {
  const given = Object.fromEntries(
    args.map((word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)]),
  );
  const { addrs, op, target, ...numbers } = { ...defaults, ...given };
  const spec = { addrs: addrs.split(','), op, target };
  for (const [name, text] of Object.entries(numbers)) {
    spec[name] = Number(text);
    if (!(spec[name] >= 0))
      throw new Error(`invalid argument "${name}=${text}": expected a number`);
  }
  return spec;
}

export const keyOf = (n) => `/bench/k${String(n).padStart(7, '0')}`;

/**
 * Runs `clients` connections for the duration in `spec` and prints the results.
 *
 * @param dial Connects to an address and resolves with `{ run(loop), close() }`. `run` keeps
 * `depth` requests outstanding. It gets each from `loop.next()`, which returns `{ put, key }` or
 * `null` when done, and reports the outcome with `loop.ok(sentMs)` or `await loop.failed(error)`.
 */
export async function closedLoop(spec, dial) {
  const state = new LoadState(spec);
  const inputEnded = new Promise((resolve) => process.stdin.once('end', resolve));
  process.stdin.resume();
  const dialling = Array.from({ length: spec.clients }, (_, i) =>
    dial(spec.addrs[i % spec.addrs.length]),
  );
  const connections = await Promise.all(dialling);
  const running = Promise.all(connections.map((one, index) => one.run(state.loop(index))));
  if (spec.op === 'fill') {
    await Promise.race([running, inputEnded]);
    print({ filled: spec.keys, errors: state.errors });
    process.exit();
  }
  await Promise.race([running, after(spec.warm, inputEnded)]);
  state.begin();
  print({ measuring: true });
  const cpu = process.cpuUsage();
  const beganMs = now();
  await Promise.race([running, after(spec.secs, inputEnded)]);
  state.end();
  const seconds = (now() - beganMs) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  print({ measured: true });
  // Abandon connections that are still waiting for a response.
  await Promise.race([running, after(spec.patienceMs / 1000 + 1, inputEnded)]);
  state.report(seconds, (user + system) / 1e6);
  process.exit();
}

/** Resolves after `seconds` or when stdin closes. With 0, waits only for stdin. */
function after(seconds, inputEnded) {
  if (seconds === 0) return inputEnded;
  return Promise.race([inputEnded, new Promise((resolve) => setTimeout(resolve, seconds * 1000))]);
}

class LoadState {
  errors = 0;
  #spec;
  #keyOf;
  #firstError = '';
  #isMeasuring = false;
  #isStopped = false;
  #filled = 0;
  #beganMs = 0;
  #lastOkMs = 0;
  #longestMs = 0;
  /** The arrival time and latency of each response, in ms. */
  #at = new Float64Array(1 << 16);
  #took = new Float64Array(1 << 16);
  #count = 0;

  constructor(spec) {
    this.#spec = spec;
    this.#keyOf = spec.grouped === 1 ? benchFilePath : keyOf;
  }

  loop(index) {
    const random = createPrng(index + 1);
    return {
      next: () => this.#next(random),
      ok: (sentMs) => this.#ok(sentMs),
      failed: (error) => this.#failed(error),
    };
  }

  #next(random) {
    const { op, keys } = this.#spec;
    if (this.#isStopped) return null;
    if (op === 'fill') {
      return this.#filled < keys ? { put: true, key: this.#keyOf(this.#filled++) } : null;
    }
    if (op === 'create') return { put: true, key: `/bench/${crypto.randomUUID()}` };
    const put = op === 'put' || op === 'count' || (op === 'mixed' && random() < 0.1);
    return { put, key: this.#keyOf(Math.floor(random() * keys)) };
  }

  #ok(sentMs) {
    if (!this.#isMeasuring) return;
    const atMs = now();
    this.#longestMs = Math.max(this.#longestMs, atMs - this.#lastOkMs);
    this.#lastOkMs = atMs;
    if (this.#count === samplesMax) return;
    if (this.#count === this.#at.length) {
      this.#at = doubleCapacity(this.#at);
      this.#took = doubleCapacity(this.#took);
    }
    this.#at[this.#count] = atMs;
    this.#took[this.#count++] = atMs - sentMs;
  }

  /** Records an error and pauses, so that failures do not raise the request rate. */
  async #failed(error) {
    if (this.errors++ === 0) this.#firstError = String(error?.message ?? error);
    await new Promise((resolve) => setTimeout(resolve, errorPauseMs));
  }

  begin() {
    this.#beganMs = this.#lastOkMs = now();
    this.errors = 0;
    this.#isMeasuring = true;
  }

  /** Stops measuring. The time since the last success also counts as a gap. */
  end() {
    this.#isMeasuring = false;
    this.#isStopped = true;
    this.#longestMs = Math.max(this.#longestMs, now() - this.#lastOkMs);
  }

  report(seconds, cpuSeconds) {
    const count = this.#count;
    if (this.#spec.bins === 1) this.#reportBins();
    const sorted = this.#took.slice(0, count).sort();
    const at = (part) => (count === 0 ? 0 : sorted[Math.floor(part * (count - 1))]);
    print({
      ...{ ops: count, errors: this.errors, firstError: this.#firstError, seconds },
      ...{
        opsPerS: count / seconds,
        p50Ms: at(0.5),
        p90Ms: at(0.9),
        p99Ms: at(0.99),
        maxMs: at(1),
      },
      ...{ longestGapMs: this.#longestMs, loadCores: cpuSeconds / seconds },
    });
  }

  #reportBins() {
    const bins = [];
    for (let i = 0; i < this.#count; i++) {
      const index = Math.floor((this.#at[i] - this.#beganMs) / binMs);
      while (bins.length <= index) bins.push([]);
      bins[index].push(Math.round(this.#took[i] * 100) / 100);
    }
    for (const [index, tookMs] of bins.entries()) {
      const endMs = performance.timeOrigin + this.#beganMs + (index + 1) * binMs;
      print({ bin: Math.round(endMs), tookMs });
    }
  }
}

function doubleCapacity(array) {
  const twice = new Float64Array(array.length * 2);
  twice.set(array);
  return twice;
}

/**
 * Returns a seeded PRNG (mulberry32) in [0, 1), which is reproducible and cheaper than
 * Math.random().
 */
function createPrng(seed) {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 4294967296;
  };
}

function print(line) {
  console.log(JSON.stringify(line));
}
