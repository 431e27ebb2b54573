import { limits } from '../../../../base/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import type { BacklogGate } from '../backlog-gate.ts';
import type { EtcdCall } from '../call.ts';

/** The result of a read, and an upper bound on the size of its keys and values. */
export type SizedResult<T> = { readonly result: T; readonly bytes: number };

/** A read that takes more steps than this, which is about 10,000 keys, is long. */
const shortReadStepsMax = 1024;
/** A response with more bytes than this is encoded in slices. */
export const shortResponseBytesMax = 4 * 1024 * 1024;

/**
 * Bounds the memory that the reads of a node use. A read starts immediately. If it turns out to be
 * long, it discards its work and starts again once fewer than `limits.etcdLongReadsMax` are running
 * and the backlog has space.
 */
export class LongReadLimiter {
  readonly #waiting = new Set<() => void>();
  readonly #backlogGate: BacklogGate;
  #runningCount = 0;

  constructor(backlogGate: BacklogGate) {
    this.#backlogGate = backlogGate;
  }

  /** @param createScan Returns a scan that has the same result each time. */
  run<T>(
    call: EtcdCall<never>,
    createScan: () => Scan<SizedResult<T>>,
    done: (read: SizedResult<T>) => void,
  ): void {
    call.runScanInSlices(scanIfShort(createScan()), (read) => {
      if (read !== null) done(read);
      else this.#runLong(call, createScan, done);
    });
  }

  /**
   * Calls `begin` once it is the turn of a long piece of work. The turn ends when the function that
   * `begin` receives is called, or with the call.
   */
  acquire(call: EtcdCall<never>, begin: (release: () => void) => void): void {
    let isRunning = false;
    const release = (): void => {
      call.offEnd(release);
      this.#waiting.delete(start);
      if (!isRunning) return;
      isRunning = false;
      this.#runningCount -= 1;
      this.#startWaiting();
    };
    const start = (): void => {
      isRunning = true;
      this.#runningCount += 1;
      call.runGuarded(() => begin(release));
    };
    this.#waiting.add(start);
    call.onEnd(release);
    this.#startWaiting();
  }

  #runLong<T>(
    call: EtcdCall<never>,
    createScan: () => Scan<SizedResult<T>>,
    done: (read: SizedResult<T>) => void,
  ): void {
    this.acquire(call, (release) =>
      call.runScanInSlices(createScan(), (read) => {
        // A call that goes on waiting, such as Lock, does not send what it has read.
        if (call.handler.isLongLived) release();
        else call.respondsInSlices = true;
        done(read);
      }),
    );
  }

  readonly #startWaiting = (): void => {
    if (this.#waiting.size === 0) this.#backlogGate.cancel(this.#startWaiting);
    for (const begin of this.#waiting) {
      if (this.#backlogGate.isFull) return this.#backlogGate.wait(this.#startWaiting);
      if (this.#runningCount >= limits.etcdLongReadsMax) return;
      this.#waiting.delete(begin);
      begin();
    }
  };
}

/** Returns `null` as soon as the read turns out to be long. */
function* scanIfShort<T>(scan: Scan<SizedResult<T>>): Scan<SizedResult<T> | null> {
  for (let steps = 0; steps <= shortReadStepsMax; ) {
    const step = scan.next();
    if (step.done === true) return step.value.bytes <= shortResponseBytesMax ? step.value : null;
    steps += step.value;
    yield step.value;
  }
  return null;
}
