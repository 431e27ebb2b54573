import { readFileSync } from 'node:fs';
import { CannotRun } from './cannot-run.ts';
import { DoozerClient, verbs } from './doozer-client.ts';
import type { Doozerd } from './processes.ts';
import { expect, median, nowMs, until } from './wait.ts';

const mib = 1024 * 1024;
const rounds = 300;

/** Measures the latency of sequential write and read pairs on one connection. */
export async function measureResponseTimes(
  address: string,
): Promise<{ medianMs: number; maxMs: number }> {
  const client = await DoozerClient.connect(address, 10_000);
  const times: number[] = [];
  for (let n = 0; n < rounds; n++) {
    const startMs = nowMs();
    const value = Buffer.alloc(1000, n);
    const wrote = await client.request(
      { verb: verbs.set, path: '/health/file', value, rev: -1 },
      10_000,
    );
    expect(wrote.errCode === null, `a write succeeds (${wrote.errDetail})`);
    const read = await client.request({ verb: verbs.get, path: '/health/file' }, 10_000);
    expect(read.value?.[0] === n % 256, 'a read returns the value written');
    times.push(nowMs() - startMs);
  }
  client.close();
  return { medianMs: median(times), maxMs: Math.max(...times) };
}

/** @throws CannotRun if the system has no /proc. */
export function residentBytes(node: Doozerd): number {
  try {
    const status = readFileSync(`/proc/${node.pid}/status`, 'utf8');
    return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) * 1024;
  } catch {
    throw new CannotRun('needs /proc to measure memory');
  }
}

export function statusKib(pid: number, name: string): number {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  return Number(new RegExp(`^${name}:\\s+([0-9]+)`, 'm').exec(status)?.[1]);
}

/** `ulimit -d` also counts pages that Node reserves and never touches: over 500 MiB on recent versions. */
const reservedKib = (): number =>
  statusKib(process.pid, 'VmData') - statusKib(process.pid, 'RssAnon');

/** Returns the command prefix that limits the memory of a process. */
export const limitMemory = (limitMib: number): string[] => [
  'sh',
  '-c',
  `ulimit -d ${limitMib * 1024 + reservedKib()} && exec "$0" "$@"`,
];

export const formatMib = (bytes: number): string => `${Math.round(bytes / mib)} MiB`;

/**
 * Reads a large file repeatedly. The responses become garbage, which triggers garbage collection in
 * the node.
 */
async function generateGarbage(address: string): Promise<void> {
  const client = await DoozerClient.connect(address, 10_000);
  const value = Buffer.alloc(256 * 1024, 1);
  await client.request({ verb: verbs.set, path: '/health/large', value, rev: 0 }, 10_000);
  for (let n = 0; n < rounds; n++) {
    const { value: read } = await client.request(
      { verb: verbs.get, path: '/health/large' },
      10_000,
    );
    expect(read?.length === value.length, 'a large file is read completely');
  }
  client.close();
}

/**
 * Waits until a node's memory is below `bytesMax`, and returns it. Keeps reading from the node,
 * because an idle process does not collect garbage.
 */
export async function waitForMemoryBelow(node: Doozerd, bytesMax: number): Promise<number> {
  const { value } = await until(
    `the memory of ${node.address} to fall below ${formatMib(bytesMax)}`,
    60_000,
    async () => {
      await generateGarbage(node.address);
      const bytes = residentBytes(node);
      if (bytes > bytesMax) throw new Error(formatMib(bytes));
      return bytes;
    },
    500,
  );
  return value;
}

/** A drill that overloads a node raises these alarms on purpose. */
const overloadAlarm =
  /"alarm":"((connections|watches)-(low|full)|watches-refused|client-memory-full|disk-slow)"/;

/** Verifies that the node is still running and that its log contains no internal error. */
export function expectHealthy(node: Doozerd): void {
  expect(node.isRunning, `${node.address} is running`);
  const log = node.output;
  const trace = log
    .split('\n')
    .filter((line) => !overloadAlarm.test(line))
    .find((line) => /^\s+at |"stack"|Assertion|"level":"error"/.test(line));
  expect(trace === undefined, `the log of ${node.address} contains no stack trace: ${trace}`);
}

/** Checks each running node that serves its metrics on the loopback interface without credentials. */
export async function expectNoBlockingReads(nodes: readonly Doozerd[]): Promise<void> {
  const name = 'doozer_value_blocking_reads_total';
  const check = async ({ address }: Doozerd): Promise<void> => {
    const metrics = await fetch(`http://${address}/metrics`, { signal: AbortSignal.timeout(2000) })
      .then((response) => response.text())
      .catch(() => '');
    const [, count = '0'] = new RegExp(`^${name} (.*)$`, 'm').exec(metrics) ?? [];
    expect(count === '0', `${name} of ${address} is 0, not ${count}`);
  };
  const isLocal = ({ address, isWrapped }: Doozerd) => !isWrapped && address.startsWith('127.');
  await Promise.all(nodes.filter((node) => node.isRunning && isLocal(node)).map(check));
}
