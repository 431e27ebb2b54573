// V8 aborts the process when its heap is full, so an import checks the heap as its data grows.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { limits } from '../../../base/index.ts';
import { memoryLimits } from '../../../io/system/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';

const mib = 1024 * 1024;
/** Measuring the heap is slow, so it is done once for this many bytes, or about 1,000 items. */
const [bytesPerCheck, bytesPerItem] = [256 * 1024, 256];
/** Garbage may fill this much more of the heap, so that collections are not forced in a row. */
const garbageShare = 0.03;

export class MemoryError extends CliError {
  constructor(heapBytes: number) {
    const size = Math.round(heapBytes / mib);
    super(
      `Error: the import needs more memory than the ${size} MiB of Node's heap; nothing was written. Import the subdirectories one at a time, or allow more, as in NODE_OPTIONS=--max-old-space-size=${size * 4}`,
    );
  }
}

let heapBytes: number | undefined;
let uncheckedBytes = 0;

/** Includes the young generation, because a collection may move all of it into the old one at once. */
const measureHeap = (): number => getHeapStatistics().used_heap_size;

function findHeapLimit(): number {
  // Otherwise V8 may abort at four fifths of the limit.
  setFlagsFromString('--no-detect-ineffective-gcs-near-heap-limit');
  return memoryLimits().heapBytes;
}

/**
 * Call this for each item that is retained, or before a step that takes `bytes` of the heap at once.
 *
 * @throws MemoryError if the heap would be nearly full.
 */
export function checkMemory(bytes = 0): void {
  uncheckedBytes += bytesPerItem + bytes;
  if (uncheckedBytes < bytesPerCheck) return;
  uncheckedBytes = 0;
  heapBytes ??= findHeapLimit();
  const usedBytesMax = (heapBytes * limits.importHeapPercentMax) / 100 - bytes;
  if (measureHeap() <= usedBytesMax + heapBytes * garbageShare) return;
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  if (measureHeap() > usedBytesMax) throw new MemoryError(heapBytes);
}

/** The heap that a map takes for each of its entries when it doubles its table. */
const bytesPerMovedEntry = 56;

/** Like `map.set`. @throws MemoryError */
export function setChecked<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  const isFull = (map.size & (map.size - 1)) === 0;
  checkMemory(isFull && !map.has(key) ? map.size * bytesPerMovedEntry : 0);
  map.set(key, value);
}

/** V8 joins strings by linking them, which takes this much of the heap for each piece. */
export const bytesPerStringPiece = 32;

/** Replacing a part of a string adds the piece before it and the replacement. */
export const bytesPerSplice = 2 * bytesPerStringPiece;

export function countOccurrences(text: string | Buffer, separator: string): number {
  let count = 0;
  for (let at = text.indexOf(separator); at >= 0; at = text.indexOf(separator, at + 1)) count++;
  return count;
}

/** Call this before code that rebuilds `text` around each `separator`. @throws MemoryError */
export function checkMemoryForSplices(text: string | Buffer, separator: string): void {
  checkMemory(countOccurrences(text, separator) * bytesPerSplice);
}
