import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';
import type { MemoryLimits } from '../../base/index.ts';
import { readCgroupMemoryBytes } from './cgroup.ts';

const mib = 1024 * 1024;
/** How V8 sizes a semi-space on Node 26, unless an option does. */
const memoryPerSemiSpace = 128;
const semiSpaceBytesMax = 32 * mib;

/**
 * Returns the memory limits of this process: V8's heap limit, and the lowest of the machine,
 * cgroup and `ulimit` limits. Tests pass a `root` with their own /proc and cgroups.
 */
export function memoryLimits(root = ''): MemoryLimits {
  const read = (path: string): string => readIfPossible(root + path);
  const options = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ');
  return {
    heapBytes: oldSpaceBytes(options, getHeapStatistics().heap_size_limit, memoryKnownToV8Bytes()),
    processBytes: Math.min(
      memoryKnownToV8Bytes(),
      readCgroupMemoryBytes(read),
      ulimitBytes(read('/proc/self/limits'), read('/proc/self/status')),
    ),
  };
}

/** Returns the memory for which Node sizes the heap: that of the machine or of the process's own cgroup. */
export function memoryKnownToV8Bytes(): number {
  // Without a container limit this is 0, undefined or 2^64, depending on the version of Node.
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}

/**
 * Returns the size limit of V8's old generation. V8 reports only the sum of the old and young
 * generations, and the young one cannot hold long-lived data. The young one does not shrink with the
 * old one, so subtracting it works however the old one was limited, even in a configuration file.
 */
export function oldSpaceBytes(options: string, heapLimit: number, memoryBytes: number): number {
  const given = (name: string): number => {
    const pattern = new RegExp(`--max-${name}-size="?([0-9]+)`, 'g');
    return Number([...options.replaceAll('_', '-').matchAll(pattern)].at(-1)?.[1] ?? 0) * mib;
  };
  const semiSpace =
    given('semi-space') ||
    ((resourceLimits.maxYoungGenerationSizeMb ?? 0) * mib) / 3 ||
    Math.min(memoryBytes / memoryPerSemiSpace, semiSpaceBytesMax);
  // V8 rounds a semi-space up to a power of two, and its limit counts three of them.
  const young = 3 * 2 ** Math.ceil(Math.log2(semiSpace));
  const old = given('old-space');
  // The percentage takes precedence.
  if (old > 0 && !/old.space.size.percentage/.test(options)) return Math.min(old, heapLimit);
  // With this flag alone, V8 divides the sum itself, and gives up to a fifth to the young generation.
  const isDivided = given('heap') > 0 && given('semi-space') === 0;
  return heapLimit - (isDivided || young >= heapLimit ? heapLimit / 5 : young);
}

/** Returns the bytes that each `ulimit` leaves. They also count reserved pages, which hold no data. */
function readUlimits(limitsFile: string, statusFile: string): { data: number; addresses: number } {
  const status = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+([0-9]+) kB`, 'm').exec(statusFile)?.[1] ?? 0) * 1024;
  const usable = (limit: string, reserved: string): number => {
    const max = new RegExp(`^Max ${limit} +([0-9]+)`, 'm').exec(limitsFile)?.[1];
    if (max === undefined) return Number.POSITIVE_INFINITY;
    return Number(max) - Math.max(0, status(reserved) - status('RssAnon'));
  };
  return { data: usable('data size', 'VmData'), addresses: usable('address space', 'VmSize') };
}

export function ulimitBytes(limitsFile: string, statusFile: string): number {
  const { data, addresses } = readUlimits(limitsFile, statusFile);
  return Math.min(data, addresses);
}

/** What a worker thread reserves on Node 26, however small its `resourceLimits` are. */
const threadBytes = { data: 80 * mib, addresses: 450 * mib };
/** The memory budget does not plan for threads, so each may take only this share of a limit. */
const threadShareMax = 1 / 8;

/** Returns false if a `ulimit` is too low for an optional thread. V8 ends the process when it hits one. */
export function hasRoomForThread(): boolean {
  const { data, addresses } = readUlimits(
    readIfPossible('/proc/self/limits'),
    readIfPossible('/proc/self/status'),
  );
  return (
    threadBytes.data <= data * threadShareMax && threadBytes.addresses <= addresses * threadShareMax
  );
}

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
