// Reads the CPU time and memory of processes, and the writes of disks, from /proc and /sys.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { listProcessTree } from './processes.mjs';

/** The unit of CPU time in /proc/PID/stat. */
const jiffiesPerSecond = 100;

/** Returns the CPU seconds used so far by a process and its descendants. */
export function readCpuSeconds(pid) {
  return sum(listProcessTree(pid).map(ownCpuSeconds));
}

function ownCpuSeconds(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) / jiffiesPerSecond;
}

/** Returns the CPU seconds of a process's main thread and of all its other threads combined. */
export function readThreadSeconds(pid) {
  const secondsOf = (thread) =>
    Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]) / 1e9;
  const others = readdirSync(`/proc/${pid}/task`).filter((thread) => thread !== String(pid));
  return { main: secondsOf(pid), others: sum(others.map(secondsOf)) };
}

/** Returns the CPU time of the processes' current threads, more precisely than `readCpuSeconds`. */
export function readCpuMs(pids) {
  const threads = pids.flatMap(listProcessTree).map(readThreadSeconds);
  return sum(threads.map(({ main, others }) => main + others)) * 1000;
}

/** Returns how often the main thread of a process has slept so far. */
export const readWakeUps = (pid) =>
  Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]);

/**
 * Returns a function that reports the average number of cores each process has used since this
 * call. Descendants count unless `isAlone` is set.
 */
export function startCpuMeter(pids, isAlone = false) {
  const secondsOf = isAlone ? ownCpuSeconds : readCpuSeconds;
  const before = pids.map(secondsOf);
  const beganMs = performance.now();
  return () => {
    const seconds = (performance.now() - beganMs) / 1000;
    return pids.map((pid, i) => thousandths((secondsOf(pid) - before[i]) / seconds));
  };
}

/**
 * Pins a process to the first core and the rest of the benchmark to the others, so that they cannot
 * delay it. Returns a function that undoes this.
 */
export function dedicateCore(pid) {
  const cores = availableParallelism();
  const pin = (one, list) => spawnSync('taskset', ['-a', '-p', '-c', list, String(one)]);
  const pinAll = (list) => {
    for (const one of listProcessTree(process.pid)) pin(one, list);
  };
  if (cores < 2) return () => {};
  pinAll(`1-${cores - 1}`);
  pin(pid, '0');
  return () => pinAll(`0-${cores - 1}`);
}

/** Returns the current and peak resident memory of a process in MB (10^6 bytes). */
export function readMemory(pid, isAlone = false) {
  const texts = (isAlone ? [pid] : listProcessTree(pid)).map((one) =>
    readFileSync(`/proc/${one}/status`, 'utf8'),
  );
  const mbOf = (name) =>
    Math.round(
      (sum(texts.map((text) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(text)?.[1] ?? 0))) *
        1024) /
        1e6,
    );
  return { rssMb: mbOf('VmRSS'), hwmMb: mbOf('VmHWM') };
}

/** Returns the anonymous memory and the PSS of a process and its descendants, in MiB. Their RSS would count Node's binary for each. */
export function readOwnMemory(pid) {
  const texts = listProcessTree(pid).map((one) =>
    readFileSync(`/proc/${one}/smaps_rollup`, 'utf8'),
  );
  const mibOf = (name) =>
    sum(texts.map((text) => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)[1]))) / 1024;
  return { anonymous: mibOf('Anonymous'), pss: mibOf('Pss') };
}

/** Returns the read system calls that the processes have made so far, on files and on sockets. */
export const readReadCalls = (pids) =>
  sum(pids.map((pid) => Number(/^syscr: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))[1])));

/**
 * Writes the dirty pages of the file system that contains `folder`, and returns the bytes that its
 * device has written so far, for any program.
 */
export function flushAndReadDeviceBytes(folder) {
  execFileSync('sync', ['--file-system', folder]);
  const device = execFileSync('stat', ['--format=%Hd:%Ld', folder], { encoding: 'utf8' }).trim();
  const counters = `/sys/dev/block/${device}/stat`;
  if (!existsSync(counters))
    throw new Error(`"${folder}" is not on a block device; set TMPDIR to a directory that is`);
  return Number(readFileSync(counters, 'utf8').trim().split(/\s+/)[6]) * 512;
}

/** A limit on a process's data also counts the memory that it has reserved but not touched. */
function toDataLimitKib(status, limitMib) {
  const kibOf = (name) => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)[1]);
  return limitMib * 1024 + kibOf('VmData') - kibOf('RssAnon');
}

/** Returns the command prefix that limits the memory of a new Node process. */
export function toNodeMemoryLimit(limitMib) {
  const script = "fs.promises.readFile('/proc/self/status', 'utf8').then(console.log)";
  const status = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' }).stdout;
  return ['sh', '-c', `ulimit -d ${toDataLimitKib(status, limitMib)} && exec "$0" "$@"`];
}

export function limitRunningProcess(pid, limitMib) {
  const kib = toDataLimitKib(readFileSync(`/proc/${pid}/status`, 'utf8'), limitMib);
  execFileSync('prlimit', [`--pid=${pid}`, `--data=${kib * 1024}`]);
}

export const sum = (numbers) => numbers.reduce((total, n) => total + n, 0);

const thousandths = (n) => Math.round(n * 1000) / 1000;
