import { limits } from '../../../../base/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import type { Backlog } from '../backlog.ts';
import type { Call } from '../call.ts';

/** The result of a read, and an upper bound on the size of its keys and values. */
export type Measured<T> = { readonly result: T; readonly bytes: number };

/** A read that takes more steps than this, which is about 10,000 keys, is long. */
const shortStepsMax = 1024;
/** A response with more bytes than this is encoded in slices. */
const shortBytesMax = 4 * 1024 * 1024;

/**
 * Bounds the memory that the reads of a node use. A read starts immediately. If it turns out to be
 * long, it discards its work and starts again once fewer than `limits.etcdLongReadsMax` are running
 * and the backlog has space.
 */
export class LongReads {
  readonly #waiting = new Set<() => void>();
  readonly #backlog: Backlog;
  #running = 0;

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  /** @param start Returns a scan that has the same result each time. */
  run<T>(
    call: Call<never>,
    start: () => Scan<Measured<T>>,
    done: (read: Measured<T>) => void,
  ): void {
    call.scan(scanIfShort(start()), (read) => {
      if (read !== null) done(read);
      else this.#enqueue(call, start, done);
    });
  }

  #enqueue<T>(
    call: Call<never>,
    start: () => Scan<Measured<T>>,
    done: (read: Measured<T>) => void,
  ): void {
    let isRunning = false;
    const release = (): void => {
      this.#waiting.delete(begin);
      if (!isRunning) return;
      isRunning = false;
      this.#running -= 1;
      this.#startWaiting();
    };
    const finish = (read: Measured<T>): void => {
      // A call that goes on waiting, such as Lock, does not send what it has read.
      if (call.handler.isLong) release();
      else call.respondsInSlices = true;
      done(read);
    };
    const begin = (): void => {
      isRunning = true;
      this.#running += 1;
      call.guard(() => call.scan(start(), finish));
    };
    call.onEnd(release);
    this.#waiting.add(begin);
    this.#startWaiting();
  }

  readonly #startWaiting = (): void => {
    if (this.#waiting.size === 0) this.#backlog.cancel(this.#startWaiting);
    for (const begin of this.#waiting) {
      if (this.#backlog.isFull) return this.#backlog.wait(this.#startWaiting);
      if (this.#running >= limits.etcdLongReadsMax) return;
      this.#waiting.delete(begin);
      begin();
    }
  };
}

/** Returns `null` as soon as the read turns out to be long. */
function* scanIfShort<T>(scan: Scan<Measured<T>>): Scan<Measured<T> | null> {
  for (let steps = 0; steps <= shortStepsMax; ) {
    const step = scan.next();
    if (step.done === true) return step.value.bytes <= shortBytesMax ? step.value : null;
    steps += step.value;
    yield step.value;
  }
  return null;
}
