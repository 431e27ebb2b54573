import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { claimHolder } from './holders.ts';
import { holderName } from './names.ts';

/** This machine's claims of holder numbers. A retry reuses its claim, so that they do not pile up. */
export class HolderClaims {
  readonly #store: ObjectStore;
  /** A number that is claimed in the store, but not yet marked as started. */
  #pending: { readonly holder: number; readonly baseSave: string | null } | null = null;
  /** A number that an earlier start has claimed in vain. The next claim deletes it. */
  readonly #abandoned: number | null;

  constructor(store: ObjectStore, before: HolderClaims | null) {
    this.#store = store;
    this.#abandoned = before && (before.#pending?.holder ?? before.#abandoned);
  }

  get pendingHolder(): number {
    return this.#pending?.holder ?? 0;
  }

  /** Returns a number above `used`, whose holder continues from `baseSave`. */
  async claim(baseSave: string | null, used: number): Promise<number> {
    const before = this.#pending;
    if (before !== null && before.baseSave === baseSave && before.holder > used)
      return before.holder;
    const unused = before?.holder ?? this.#abandoned;
    const holder = await claimHolder(this.#store, baseSave, used);
    this.#pending = { holder, baseSave };
    // Pruning would retain the save that the abandoned claim refers to.
    if (unused !== null && unused !== holder) {
      await this.#store.remove([holderName(unused)]).catch(() => undefined);
    }
    return holder;
  }

  /** Call before marking the number as started, which may take effect even if no response arrives. */
  settle(): void {
    this.#pending = null;
  }
}
