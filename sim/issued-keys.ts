// Records every key issued in a run, by any cluster.
import type { KeyForm } from '../src/base/index.ts';
import { Violation } from './witness.ts';

/**
 * The keys issued so far. A run uses one key space for each key format (`KeyForm`), named after the
 * format, so keys of different formats never collide.
 */
export class IssuedKeys {
  readonly #issued = new Set<string | number>();
  #firstDuplicateMessage: string | null = null;
  batchCount = 0;

  /** @throws if a UUID is issued twice, which no data loss can excuse. */
  record(form: KeyForm, keys: readonly (string | number)[], by: string): void {
    this.batchCount++;
    for (const key of keys) {
      if (this.#issued.has(key)) {
        const message = `${by} received the key ${key}, which was already issued`;
        if (form === 'uuid') throw new Violation('keys', message);
        this.#firstDuplicateMessage ??= message;
      }
      this.#issued.add(key);
    }
  }

  /**
   * Checks the rule `keys`: no key is issued twice (K1). Do not call it after an undetectable loss
   * of acknowledged writes.
   */
  check(): void {
    if (this.#firstDuplicateMessage !== null)
      throw new Violation('keys', this.#firstDuplicateMessage);
  }
}
