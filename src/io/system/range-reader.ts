// Reads many ranges of files in a worker thread. The thread pool would cost a round trip through the
// event loop for each range, and would make the log's syncs wait behind the reads.
import { Worker } from 'node:worker_threads';
import { assert, limits } from '../../base/index.ts';
import type { FileRange } from '../interfaces/index.ts';
import { SystemFile } from './file.ts';
import { hasRoomForThread } from './memory.ts';

/** With two threads, a short read does not wait for a long one. */
const threadsMax = 2;
const idleMsMax = 30_000;

/**
 * The thread receives a descriptor, position and length for each range, and returns their bytes in
 * one buffer with the indexes of those that failed. It reads in file order, and ranges that are close
 * together with one call. It is a string so that bundlers need no extra file.
 */
const program = `
const { parentPort } = require('node:worker_threads');
const { readSync } = require('node:fs');
const span = Buffer.allocUnsafeSlow(${limits.mergedReadBytesMax});
function read(descriptor, into, at, length, position) {
  let have = 0;
  try {
    for (let got = 1; have < length && got > 0; have += got)
      got = readSync(descriptor, into, at + have, length - have, position + have);
  } catch {}
  return have;
}
parentPort.on('message', ({ ranges, totalBytes }) => {
  const bytes = Buffer.allocUnsafeSlow(totalBytes);
  const failed = [];
  const all = [];
  for (let i = 0, at = 0; i < ranges.length; at += ranges[i + 2], i += 3)
    all.push({ index: i / 3, file: ranges[i], from: ranges[i + 1], to: ranges[i + 1] + ranges[i + 2], at });
  all.sort((a, b) => a.file - b.file || a.from - b.from);
  for (let first = 0, next; first < all.length; first = next) {
    const { file, from: start } = all[first];
    let end = all[first].to;
    for (next = first + 1; next < all.length && all[next].file === file; next++) {
      const { from, to } = all[next];
      if (from - end > ${limits.mergedReadGapBytesMax} || Math.max(end, to) - start > span.length) break;
      end = Math.max(end, to);
    }
    const spanEnd = next - first > 1 ? start + read(file, span, 0, end - start, start) : -1;
    for (let i = first; i < next; i++) {
      const { index, from, to, at } = all[i];
      // A bad sector fails the merged read, but must not fail the ranges that do not touch it.
      if (to <= spanEnd) span.copy(bytes, at, from - start, to - start);
      else if (read(file, bytes, at, to - from, from) < to - from) failed.push(index);
    }
  }
  parentPort.postMessage({ buffer: bytes.buffer, failed }, [bytes.buffer]);
});
`;

type Response = { readonly buffer: ArrayBuffer; readonly failed: readonly number[] };

class ReaderThread {
  readonly #worker: Worker;
  /** The callbacks of the requests in progress, in order. They get `null` if the thread fails. */
  readonly pendingCallbacks: ((response: Response | null) => void)[] = [];
  readonly #idleTimer: NodeJS.Timeout;

  constructor(onEnd: () => void) {
    const resourceLimits = { maxYoungGenerationSizeMb: 2, codeRangeSizeMb: 4, stackSizeMb: 1 };
    this.#worker = new Worker(program, { eval: true, execArgv: [], env: {}, resourceLimits });
    this.#idleTimer = setTimeout(() => {
      if (this.pendingCallbacks.length > 0) return;
      onEnd();
      void this.#worker.terminate();
    }, idleMsMax).unref();
    this.#worker.on('message', (response: Response) => {
      const respond = this.pendingCallbacks.shift();
      if (this.pendingCallbacks.length === 0) {
        this.#worker.unref();
        this.#idleTimer.refresh();
      }
      respond?.(response);
    });
    this.#worker.on('error', () => {});
    this.#worker.on('exit', () => {
      onEnd();
      for (const respond of this.pendingCallbacks.splice(0)) respond(null);
    });
  }

  read(ranges: Float64Array, totalBytes: number): Promise<Response | null> {
    if (this.pendingCallbacks.length === 0) this.#worker.ref();
    this.#worker.postMessage({ ranges, totalBytes });
    return new Promise((resolve) => this.pendingCallbacks.push(resolve));
  }
}

export class RangeReader {
  readonly #threads = new Set<ReaderThread>();
  /** Stays false, so that later reads do not check the limits again. */
  #hasRoom = true;

  /** See `Disk.readRanges`. */
  async read(ranges: readonly FileRange[]): Promise<(Uint8Array | null)[]> {
    if (ranges.length === 0) return [];
    const numbers = new Float64Array(3 * ranges.length);
    let totalBytes = 0;
    for (const [i, { file, position, length }] of ranges.entries()) {
      assert(file instanceof SystemFile, 'a range must be in a file that this disk opened');
      numbers[3 * i] = file.descriptor;
      numbers[3 * i + 1] = position;
      numbers[3 * i + 2] = length;
      totalBytes += length;
    }
    const response = (await this.#chooseThread()?.read(numbers, totalBytes)) ?? null;
    if (response === null) return readInPool(ranges);
    let at = 0;
    const found = ranges.map(({ length }): Uint8Array | null => {
      at += length;
      return new Uint8Array(response.buffer, at - length, length);
    });
    for (const i of response.failed) found[i] = null;
    return found;
  }

  /** Returns `null` if no thread can be started. */
  #chooseThread(): ReaderThread | null {
    const [leastBusy = null] = [...this.#threads].sort(
      (a, b) => a.pendingCallbacks.length - b.pendingCallbacks.length,
    );
    if (leastBusy?.pendingCallbacks.length === 0 || this.#threads.size >= threadsMax)
      return leastBusy;
    this.#hasRoom &&= hasRoomForThread();
    if (!this.#hasRoom) return leastBusy;
    try {
      const thread: ReaderThread = new ReaderThread(() => this.#threads.delete(thread));
      this.#threads.add(thread);
      return thread;
    } catch {
      return leastBusy;
    }
  }
}

async function readInPool(ranges: readonly FileRange[]): Promise<(Uint8Array | null)[]> {
  const found: (Uint8Array | null)[] = [];
  for (const { file, position, length } of ranges) {
    const bytes = await file.read(position, length).catch(() => null);
    found.push(bytes?.length === length ? bytes : null);
  }
  return found;
}
