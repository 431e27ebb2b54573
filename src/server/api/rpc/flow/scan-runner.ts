import { type ClusterError, limits } from '../../../../base/index.ts';
import type { ValueBatch } from '../../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { Cancel, Lane, NodeHandle, Slice } from '../../../node/index.ts';
import type { MemoryShare } from '../memory/pool.ts';
import { Reservation } from '../memory/reservation.ts';

type Batch = ValueBatch & {
  /** Only for the few values of a point read, since a list would displace the values that are in use. */
  readonly shouldCache?: boolean;
  /** Keeps the memory reserved until the scan ends, for a scan that uses the bodies in later steps. */
  readonly isRetained?: boolean;
};
type Step = number | Batch | 'pause';

/**
 * A `ValueScan` that may also yield `pause`, to stop until `ScanRunner.resume`. If a batch cannot be
 * loaded, its `yield` throws the error.
 */
export type ResponseScan<T> = Generator<Step, T, undefined>;

export type ScanEnvironment = { readonly clock: Clock; readonly node: Pick<NodeHandle, 'values'> };

/** The request for which a scan runs. */
export type ScanOwner = {
  readonly lane: Lane;
  /** The share in which the batches wait for their memory. */
  readonly scanMemory: MemoryShare;
  /** Receives the error of a load that the scan did not catch. */
  fail(error: ClusterError): void;
  onException(error: unknown): void;
};

/**
 * Runs a scan in its connection's time slices. It holds the value files, reserves memory for each
 * batch, loads its values, and releases all of that however the scan ends.
 */
export class ScanRunner<T> {
  readonly #environment: ScanEnvironment;
  readonly #owner: ScanOwner;
  readonly #scan: ResponseScan<T>;
  readonly #onDone: (result: T) => void;
  #batchMemory: Reservation | null = null;
  #unhandledStep: IteratorResult<Step, T> | null = null;
  #releaseValueHold: Cancel | null = null;
  /** Set while the scan is paused. */
  #pausedValueReleaseTimer: Timer | null = null;
  #isLoading = false;
  #isStopped = false;

  constructor(
    environment: ScanEnvironment,
    owner: ScanOwner,
    scan: ResponseScan<T>,
    onDone: (result: T) => void,
  ) {
    this.#environment = environment;
    this.#owner = owner;
    this.#scan = scan;
    this.#onDone = onDone;
  }

  start(mayRunAtOnce = true): void {
    if (mayRunAtOnce) this.#owner.lane.start(this);
    else this.#enqueue();
    if (!this.#isStopped) this.#releaseValueHold = this.#environment.node.values.hold();
  }

  resume(): void {
    if (this.#pausedValueReleaseTimer === null) return;
    this.#pausedValueReleaseTimer.cancel();
    this.#pausedValueReleaseTimer = null;
    this.#enqueue();
  }

  stop(): void {
    this.#isStopped = true;
    this.#owner.lane.cancel(this);
    this.#pausedValueReleaseTimer?.cancel();
    this.#releaseValueHold?.();
    if (!this.#isLoading) this.#batchMemory?.release();
  }

  runSlice(slice: Slice): boolean {
    try {
      while (!this.#isStopped) {
        const step = this.#unhandledStep ?? this.#scan.next();
        this.#unhandledStep = null;
        if (this.#isStopped || !this.#handleStep(step, slice)) break;
        if (slice.isExhausted && this.#unhandledStep === null) return true;
      }
    } catch (error) {
      this.stop();
      this.#owner.onException(error);
    }
    return false;
  }

  /** Returns true if the scan can continue at once. */
  #handleStep(step: IteratorResult<Step, T>, slice: Slice): boolean {
    if (step.done === true) {
      this.stop();
      this.#onDone(step.value);
      return false;
    }
    const { value } = step;
    if (typeof value === 'number') {
      slice.spend(value);
      return true;
    }
    if (value === 'pause') {
      const { clock } = this.#environment;
      this.#pausedValueReleaseTimer = clock.after(limits.etcdUnreadHoldMs, () =>
        this.#releaseValueHold?.(),
      );
      return false;
    }
    this.#batchMemory ??= new Reservation(this.#owner.scanMemory);
    if (this.#batchMemory.tryGrowTo(value.bytes)) return this.#runWithValues(value);
    this.#unhandledStep = step;
    this.#batchMemory.wait(value.bytes, () => this.#enqueue());
    return false;
  }

  /** Returns true if the values were in memory, so that the next step has already run. */
  #runWithValues({ files, shouldCache = false, isRetained = false }: Batch): boolean {
    let hasReturned = false;
    const onLoaded = (error: ClusterError | null): void => {
      this.#isLoading = false;
      try {
        if (!this.#isStopped)
          this.#unhandledStep = error === null ? this.#scan.next() : this.#scan.throw(error);
      } catch (thrown) {
        this.stop();
        if (error !== null && thrown === error) this.#owner.fail(error);
        else this.#owner.onException(thrown);
      }
      if (!isRetained || this.#isStopped) this.#batchMemory?.release();
      if (hasReturned) this.#enqueue();
    };
    this.#isLoading = true;
    this.#environment.node.values.load(files, onLoaded, shouldCache);
    hasReturned = true;
    return !this.#isLoading;
  }

  #enqueue(): void {
    if (!this.#isStopped) this.#owner.lane.enqueue(this);
  }
}
