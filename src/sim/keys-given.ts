// Records every key issued in a run, by any cluster.
import type { KeyForm } from '../base/index.ts';
import { Violation } from './witness.ts';

/** Each key space is named after its form, and keys of different forms never collide. */
export class KeysGiven {
  readonly #given = new Set<string | number>();
  #countedTwice: string | null = null;
  sets = 0;

  /** @throws if a UUID is issued twice, which no data loss can excuse. */
  take(form: KeyForm, keys: readonly (string | number)[], by: string): void {
    this.sets++;
    for (const key of keys) {
      if (this.#given.has(key)) {
        const words = `${by} received the key ${key}, which was already issued`;
        if (form === 'uuid') throw new Violation('keys', words);
        this.#countedTwice ??= words;
      }
      this.#given.add(key);
    }
  }

  /**
   * Checks the rule `keys`: no key is issued twice (K1). Do not call it after an undetectable loss
   * of acknowledged writes.
   */
  check(): void {
    if (this.#countedTwice !== null) throw new Violation('keys', this.#countedTwice);
  }
}
