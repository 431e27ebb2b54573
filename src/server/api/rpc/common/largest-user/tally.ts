import { limits } from '../../../../../base/index.ts';

/** One user's part of a shared limit. `total` is the part of all users. */
export type LargestUser = {
  readonly user: string;
  readonly amount: number;
  readonly total: number;
};

/**
 * Adds up amounts by user. Beyond `limits.tallyUsersMax` users it forgets the smaller half, so the
 * amount of a user may be too low, but never too high.
 */
export class Tally {
  readonly #amountByUser = new Map<string, number>();
  #largest = { user: '', amount: 0 };
  #total = 0;

  /** `null` if nothing was added. */
  get largest(): LargestUser | null {
    return this.#largest.amount === 0 ? null : { ...this.#largest, total: this.#total };
  }

  add(user: string, added: number): void {
    const amount = (this.#amountByUser.get(user) ?? 0) + added;
    this.#amountByUser.set(user, amount);
    this.#total += added;
    if (amount > this.#largest.amount) this.#largest = { user, amount };
    if (this.#amountByUser.size <= limits.tallyUsersMax) return;
    const ascending = [...this.#amountByUser].sort(([, a], [, b]) => a - b);
    for (const [small] of ascending.slice(0, ascending.length >> 1))
      this.#amountByUser.delete(small);
  }
}
