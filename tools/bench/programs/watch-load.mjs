// One writer and many watches on one file, with peerload's arguments and output: `node
// watch-load.mjs addrs=HOST:PORT,... watches=1000 clients=10 secs=5`. `ops` counts delivered
// events, and latency runs from sending a put until every watch has received it. The watches share
// `clients` connections, spread over the nodes. The writer stays `ahead` puts ahead of the watches,
// so the nodes' delivery rate is the limit.
import { quantile } from '../statistics.mjs';
import { now, parseLoadArgs } from './closed-loop.mjs';
import { countEvents, decodeReplies, openRaw } from './raw-native.mjs';

const defaults = ['watches=1000', 'ahead=16'];
const spec = parseLoadArgs([...defaults, ...process.argv.slice(2)]);
const { addrs, clients, watches, ahead, patienceMs } = spec;
const path = '/bench/watched';
const body = new Uint8Array(spec.size).fill(120);
/** The number of connections opened concurrently. */
const atOnce = 50;
/** Effectively unlimited. */
const credits = 2 ** 40;

let delivered = 0;
/** The send time of each put, and the number of puts that every watch has received. */
const sentMs = [];
let seen = 0;
const tookMs = [];
let isMeasuring = false;
let isStopped = false;

const fail = (reason) => {
  console.error(String(reason?.message ?? reason));
  process.exit(1);
};
const inputEnded = new Promise((resolve) => process.stdin.once('end', resolve));
process.stdin.resume();
const waitFor = (seconds) =>
  Promise.race([inputEnded, new Promise((resolve) => setTimeout(resolve, seconds * 1000))]);
const print = (line) => console.log(JSON.stringify(line));

let first = null;
const writer = await openRaw(addrs[0], onReply, fail);
const from = (await firstPut()) + 1;
for (let i = 0; i < clients; i += atOnce) {
  const some = Math.min(atOnce, clients - i);
  await Promise.all(Array.from({ length: some }, (_, k) => openWatches(i + k)));
}
write();
const idleTimer = setTimeout(fail, patienceMs, `no watch events for ${patienceMs} ms`);
await waitFor(spec.warm);
await measure();
process.exit();

function put(tag) {
  const inSession = { session: 0, seq: 0, ackedBelow: 0 };
  writer.send([{ kind: 'set', tag, path, body, rev: -1, lease: 0, ...inSession }]);
}

/** Writes the file before any watch is opened, and resolves with the revision. */
function firstPut() {
  put(1);
  return new Promise((resolve) => {
    first = resolve;
  });
}

function onReply(bytes) {
  for (const reply of decodeReplies(bytes)) {
    if (reply.kind !== 'revision') fail(`unexpected reply to a put: ${JSON.stringify(reply)}`);
    first?.(reply.revision);
    first = null;
  }
}

async function openWatches(index) {
  const own = Math.floor(watches / clients) + (index < watches % clients ? 1 : 0);
  const { send } = await openRaw(addrs[index % addrs.length], onEvents, fail);
  const kind = 'watch';
  const all = Array.from({ length: own }, (_, i) => ({
    kind,
    tag: i + 1,
    glob: path,
    from,
    credits,
    previous: false,
  }));
  send(all);
}

function onEvents(bytes) {
  try {
    delivered += countEvents(bytes);
  } catch (error) {
    fail(error);
  }
  recordProgress();
}

/**
 * Records the puts that every watch has received. Events arrive roughly in order, so their count is
 * enough.
 */
function recordProgress() {
  const before = seen;
  while (seen < sentMs.length && delivered >= (seen + 1) * watches) {
    if (isMeasuring) tookMs.push(now() - sentMs[seen]);
    seen++;
  }
  if (seen === before) return;
  idleTimer.refresh();
  write();
}

function write() {
  while (!isStopped && sentMs.length - seen < ahead) {
    // Outstanding requests need distinct tags.
    put((sentMs.length % (4 * ahead)) + 1);
    sentMs.push(now());
  }
}

async function measure() {
  print({ measuring: true });
  const cpu = process.cpuUsage();
  const began = { ms: now(), delivered, puts: seen };
  isMeasuring = true;
  await waitFor(spec.secs);
  isMeasuring = false;
  isStopped = true;
  const seconds = (now() - began.ms) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  print({ measured: true });
  const ops = delivered - began.delivered;
  const sorted = tookMs.sort((a, b) => a - b);
  const at = (part) => quantile(sorted, part);
  print({
    ...{ ops, errors: 0, firstError: '', seconds, opsPerS: ops / seconds },
    ...{ p50Ms: at(0.5), p90Ms: at(0.9), p99Ms: at(0.99), maxMs: sorted.at(-1) ?? 0 },
    putsPerS: (seen - began.puts) / seconds,
    loadCores: (user + system) / 1e6 / seconds,
  });
}
