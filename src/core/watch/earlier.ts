import { Ring } from '../../base/index.ts';

/**
 * Limits the number of samples. This is precise enough for retention times, and one sample per
 * second for a month would take megabytes.
 */
const stepsMax = 1000;

type Noted = { readonly at: number; readonly value: number };

/**
 * A delay line for an increasing number: returns its value from `ago` calls earlier, or up to 0.1 %
 * more.
 */
export class Earlier {
  readonly #ago: number;
  readonly #step: number;
  readonly #noted = new Ring<Noted>(0);
  #now = 0;
  #value = 0;

  constructor(ago: number) {
    this.#ago = ago;
    this.#step = Math.max(1, Math.floor(ago / stepsMax));
  }

  /** Records `value` and returns the delayed value, which is 0 until `ago` calls have passed. */
  note(value: number): number {
    const now = this.#now++;
    const last = this.#noted.at(this.#noted.end - 1);
    if (last === null || now - last.at >= this.#step) this.#noted.push({ at: now, value });
    for (;;) {
      const first = this.#noted.at(this.#noted.first);
      if (first === null || now - first.at < this.#ago) return this.#value;
      this.#value = first.value;
      this.#noted.shift();
    }
  }
}
