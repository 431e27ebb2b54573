// Makes V8 run fewer full collections while large values pass through a node. By default it counts
// new buffers against the heap's allowance, which may be only 8 MB. See docs/internals/hot-paths.md.
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { BufferCollector } from './buffer-collector.ts';
import { memoryLimits } from './memory.ts';

const mib = 1024 * 1024;

/** More than the 64 MiB of new buffers after which V8 starts a full collection in any case. */
const allowanceBytes = 96 * mib;
/** If the heap grows more than this between two full collections, V8's own allowance applies. */
const heapGrowthBytesMax = 32 * mib;
/** V8 would let a large heap grow to four times its live size. */
const largeHeapGrowthPercent = 50;
/** A smaller process has no memory to spare for more garbage. */
export const tunedProcessBytesMin = 1024 * mib;

const flags = [
  // Otherwise V8 allocates log entries in the old generation, where dead ones retain their buffers.
  '--no-allocation-site-pretenuring',
  // The task tries to mark any heap within half a second, and requests wait until it has.
  '--no-incremental-marking-task',
];

/** V8 prints an error for a flag that it does not know, so later versions of Node get none. */
export const knowsFlags = (nodeVersion = process.versions.node): boolean =>
  Number.parseInt(nodeVersion, 10) <= 26;

/** An operator's own choice takes precedence. */
export const isHeapGrowthChosen = (): boolean =>
  process.execArgv.some((flag) => /heap.growing.percent|external.memory/.test(flag));

/** Changes V8's flags for the whole process, so a program that embeds a node must not call it. */
export function tuneGarbageCollection(): void {
  const isSmall = memoryLimits().processBytes < tunedProcessBytesMin;
  if (!knowsFlags() || isSmall || isHeapGrowthChosen()) return;
  observeCollections();
  for (const flag of flags) setFlagsFromString(flag);
}

function observeCollections(): void {
  const allowance = new HeapAllowance(getHeapStatistics().used_heap_size, (percent) =>
    setFlagsFromString(`--heap-growing-percent=${percent}`),
  );
  const buffers = new BufferCollector();
  new PerformanceObserver((list) => {
    buffers.onGarbageCollected();
    const isFull = list.getEntries().some(isFullCollection);
    allowance.onGarbageCollected(isFull, getHeapStatistics().used_heap_size);
  }).observe({ entryTypes: ['gc'] });
}

let fullCollectionCount = 0;
let counter: PerformanceObserver | undefined;

/** Returns the number of this thread's full collections since the first call. */
export function countFullCollections(): number {
  if (counter === undefined) {
    counter = new PerformanceObserver((list) => {
      fullCollectionCount += list.getEntries().filter(isFullCollection).length;
    });
    counter.observe({ entryTypes: ['gc'] });
  }
  return fullCollectionCount;
}

const isFullCollection = (entry: object): boolean =>
  (entry as { detail: { kind: number } }).detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;

/** Raises the heap's allowance for as long as buffers, not objects, cause the full collections. */
export class HeapAllowance {
  readonly #setGrowthPercent: (percent: number) => void;
  #growthPercent = 0;
  /** The size of the heap after the last full collection. */
  #heapBytesAfterFullGc: number;
  #hasExceededGrowthLimit = false;

  /** @param setGrowthPercent sets how much the heap may grow; 0 lets V8 decide. */
  constructor(heapBytes: number, setGrowthPercent: (percent: number) => void) {
    this.#setGrowthPercent = setGrowthPercent;
    this.#heapBytesAfterFullGc = heapBytes;
  }

  /** Call after each collection, with the size of the heap. */
  onGarbageCollected(isFull: boolean, heapBytes: number): void {
    this.#hasExceededGrowthLimit ||= heapBytes - this.#heapBytesAfterFullGc > heapGrowthBytesMax;
    const percent = Math.round((100 * allowanceBytes) / heapBytes);
    if (percent <= largeHeapGrowthPercent) this.#updateGrowthPercent(largeHeapGrowthPercent);
    else if (this.#hasExceededGrowthLimit) this.#updateGrowthPercent(0);
    else if (isFull) this.#updateGrowthPercent(percent);
    if (!isFull) return;
    this.#heapBytesAfterFullGc = heapBytes;
    this.#hasExceededGrowthLimit = false;
  }

  #updateGrowthPercent(percent: number): void {
    if (percent !== this.#growthPercent) this.#setGrowthPercent(percent);
    this.#growthPercent = percent;
  }
}
