// V8 aborts the process when its heap is full, so an import checks the heap as its data grows.
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { limits } from '../../base/index.ts';
import { memoryLimits } from '../../io/system/index.ts';
import { CliError } from '../output/cli-error.ts';

const mib = 1024 * 1024;
const itemsPerCheck = 1024;
/** Garbage may fill this much more of the heap, so that collections are not forced in a row. */
const garbageShare = 0.05;

export class MemoryError extends CliError {
  constructor(heapBytes: number) {
    const size = Math.round(heapBytes / mib);
    super(
      `Error: the import needs more memory than the ${size} MiB of Node's heap; nothing was written. Import the subdirectories one at a time, or allow more, as in NODE_OPTIONS=--max-old-space-size=${size * 4}`,
    );
  }
}

let heapBytes: number | undefined;
let itemCount = 0;

const measureOldGeneration = (): number =>
  getHeapSpaceStatistics()
    .filter(({ space_name: name }) => name !== 'new_space')
    .reduce((sum, space) => sum + space.space_used_size, 0);

/** @throws MemoryError unless the heap has space for `bytes` more. */
export function requireMemory(bytes: number): void {
  heapBytes ??= memoryLimits().heapBytes;
  const usedBytesMax = heapBytes * limits.importHeapShareMax - bytes;
  if (measureOldGeneration() <= usedBytesMax + heapBytes * garbageShare) return;
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  if (measureOldGeneration() > usedBytesMax) throw new MemoryError(heapBytes);
}

/** V8 joins strings by linking them, which takes this much of the heap for each piece. */
export const bytesPerStringPiece = 32;

/** Call this before code that rebuilds `text` around each `separator`. @throws MemoryError */
export function requireMemoryForSplices(text: string | Buffer, separator: string): void {
  let count = 0;
  for (let at = text.indexOf(separator); at >= 0; at = text.indexOf(separator, at + 1)) count++;
  requireMemory(count * 2 * bytesPerStringPiece);
}

/** Call this for each small item that is retained. @throws MemoryError if the heap is nearly full. */
export function checkMemory(): void {
  if (++itemCount % itemsPerCheck === 0) requireMemory(0);
}
