import { assert, createPrng, type Prng } from '../src/base/index.ts';
import type { Timer } from '../src/io/interfaces/index.ts';
import { WrittenValues } from './checkers/written-values.ts';

type ScheduledAction = {
  readonly atMs: number;
  readonly sequenceNumber: number;
  run: (() => void) | null;
};

/**
 * The simulated clock and event queue. Everything in a simulated cluster runs here, one action at a
 * time, in an order that the seed determines. The driver (`tools/sim.mjs`) must let pending
 * promises settle between two actions.
 */
export class World {
  readonly seed: number;
  readonly writtenValues = new WrittenValues();
  /** A binary min-heap, ordered by time and then by insertion. */
  readonly #actionHeap: ScheduledAction[] = [];
  #nowMs = 0;
  #nextSequenceNumber = 0;
  /** The number of actions run so far. */
  actionCount = 0;
  #traceListener: ((line: string) => void) | null = null;
  #fingerprintHash = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  /** The simulated time in fractional ms since the start. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Returns a separate PRNG for the named component, so that its draws do not affect any other. */
  createPrng(component: string): Prng {
    let hash = this.seed >>> 0;
    for (let i = 0; i < component.length; i++) {
      hash = Math.imul(hash ^ component.charCodeAt(i), 0x01000193) >>> 0;
      hash = (hash ^ (hash >>> 15)) >>> 0;
    }
    return createPrng(hash);
  }

  at(atMs: number, run: () => void): Timer {
    const action: ScheduledAction = {
      atMs: Math.max(atMs, this.#nowMs),
      sequenceNumber: this.#nextSequenceNumber++,
      run,
    };
    this.#push(action);
    return {
      cancel: () => {
        action.run = null;
      },
    };
  }

  after(ms: number, act: () => void): Timer {
    return this.at(this.#nowMs + ms, act);
  }

  /** Runs the next action. Returns false if none is left. */
  step(): boolean {
    for (;;) {
      const next = this.#pop();
      if (next === undefined) return false;
      if (next.run === null) continue;
      assert(next.atMs >= this.#nowMs, 'simulated time must not go back');
      this.#nowMs = next.atMs;
      this.actionCount++;
      next.run();
      return true;
    }
  }

  /** Sets the listener that receives the trace, one line per event. */
  setTraceListener(listener: (line: string) => void): void {
    this.#traceListener = listener;
  }

  /** Writes a trace line. `text` is called only if there is a listener. */
  trace(text: () => string): void {
    if (this.#traceListener === null) return;
    this.#traceListener(`${this.#nowMs.toFixed(2).padStart(10)} ${text()}`);
  }

  /** Mixes a value into the fingerprint, which must be identical for two runs of one seed. */
  mixIntoFingerprint(value: number): void {
    this.#fingerprintHash = Math.imul(this.#fingerprintHash ^ value, 0x01000193) >>> 0;
  }

  /** A hash that identifies the course of the run. */
  get fingerprint(): string {
    return `${this.actionCount}-${this.#fingerprintHash.toString(16)}`;
  }

  #push(action: ScheduledAction): void {
    const heap = this.#actionHeap;
    let at = heap.push(action) - 1;
    while (at > 0) {
      const parentIndex = (at - 1) >> 1;
      const parent = heap[parentIndex] as ScheduledAction;
      if (!earlier(action, parent)) break;
      heap[at] = parent;
      at = parentIndex;
    }
    heap[at] = action;
  }

  #pop(): ScheduledAction | undefined {
    const heap = this.#actionHeap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let childIndex = 2 * at + 1;
      if (childIndex >= heap.length) break;
      const right = heap[childIndex + 1];
      if (right !== undefined && earlier(right, heap[childIndex] as ScheduledAction)) childIndex++;
      const child = heap[childIndex] as ScheduledAction;
      if (!earlier(child, last)) break;
      heap[at] = child;
      at = childIndex;
    }
    heap[at] = last;
    return first;
  }
}

const earlier = (a: ScheduledAction, b: ScheduledAction): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.sequenceNumber < b.sequenceNumber);
