import { Ring } from '../../base/index.ts';

/**
 * Limits the number of samples. This is precise enough for retention times, and one sample per
 * second for a month would take megabytes.
 */
const samplesMax = 1000;

type DelayedSample = { readonly at: number; readonly value: number };

/**
 * A delay line for an increasing number: returns its value from `ago` calls earlier, or up to 0.1 %
 * more.
 */
export class DelayedValue {
  readonly #ago: number;
  readonly #step: number;
  readonly #samples = new Ring<DelayedSample>(0);
  #now = 0;
  #value = 0;

  constructor(ago: number) {
    this.#ago = ago;
    this.#step = Math.max(1, Math.floor(ago / samplesMax));
  }

  /** Records `value` and returns the delayed value, which is 0 until `ago` calls have passed. */
  record(value: number): number {
    const now = this.#now++;
    const last = this.#samples.at(this.#samples.end - 1);
    if (last === null || now - last.at >= this.#step) this.#samples.push({ at: now, value });
    for (;;) {
      const first = this.#samples.at(this.#samples.first);
      if (first === null || now - first.at < this.#ago) return this.#value;
      this.#value = first.value;
      this.#samples.shift();
    }
  }
}
