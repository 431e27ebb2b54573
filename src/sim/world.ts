import { assert, createPrng, type Prng } from '../base/index.ts';
import type { Timer } from '../io/interfaces/index.ts';

type Action = { readonly atMs: number; readonly order: number; act: (() => void) | null };

/**
 * The simulated clock and event queue. Everything in a simulated cluster runs here, one action at a
 * time, in an order that the seed determines. The driver (`tools/sim.mjs`) must let pending
 * promises settle between two actions.
 */
export class World {
  readonly seed: number;
  /** A binary min-heap, ordered by time and then by insertion. */
  readonly #heap: Action[] = [];
  #nowMs = 0;
  #order = 0;
  /** The number of actions run so far. */
  happened = 0;
  #listener: ((line: string) => void) | null = null;
  #digest = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  /** The simulated time in fractional ms since the start. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Returns a separate PRNG for the named component, so that its draws do not affect any other. */
  prng(component: string): Prng {
    let hash = this.seed >>> 0;
    for (let i = 0; i < component.length; i++) {
      hash = Math.imul(hash ^ component.charCodeAt(i), 0x01000193) >>> 0;
      hash = (hash ^ (hash >>> 15)) >>> 0;
    }
    return createPrng(hash);
  }

  at(atMs: number, act: () => void): Timer {
    const action: Action = { atMs: Math.max(atMs, this.#nowMs), order: this.#order++, act };
    this.#push(action);
    return {
      cancel: () => {
        action.act = null;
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
      if (next.act === null) continue;
      assert(next.atMs >= this.#nowMs, 'simulated time must not go back');
      this.#nowMs = next.atMs;
      this.happened++;
      next.act();
      return true;
    }
  }

  /** Sets the listener that receives the trace, one line per event. */
  listen(listener: (line: string) => void): void {
    this.#listener = listener;
  }

  /** Writes a trace line. `text` is called only if there is a listener. */
  say(text: () => string): void {
    if (this.#listener === null) return;
    this.#listener(`${this.#nowMs.toFixed(2).padStart(10)} ${text()}`);
  }

  /** Mixes a value into the fingerprint, which must be identical for two runs of one seed. */
  mark(value: number): void {
    this.#digest = Math.imul(this.#digest ^ value, 0x01000193) >>> 0;
  }

  /** A hash that identifies the course of the run. */
  get fingerprint(): string {
    return `${this.happened}-${this.#digest.toString(16)}`;
  }

  #push(action: Action): void {
    const heap = this.#heap;
    let at = heap.push(action) - 1;
    while (at > 0) {
      const parentIndex = (at - 1) >> 1;
      const parent = heap[parentIndex] as Action;
      if (!earlier(action, parent)) break;
      heap[at] = parent;
      at = parentIndex;
    }
    heap[at] = action;
  }

  #pop(): Action | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let childIndex = 2 * at + 1;
      if (childIndex >= heap.length) break;
      const right = heap[childIndex + 1];
      if (right !== undefined && earlier(right, heap[childIndex] as Action)) childIndex++;
      const child = heap[childIndex] as Action;
      if (!earlier(child, last)) break;
      heap[at] = child;
      at = childIndex;
    }
    heap[at] = last;
    return first;
  }
}

const earlier = (a: Action, b: Action): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
