import { statSync } from 'node:fs';
import { isBehind, type SaveNumber } from '../../run-state/index.ts';
import { type Attempts, latestAttempt, readStoredAttempts, writeAttempts } from './attempts.ts';
import { listContents, readMark } from './metadata.ts';

/**
 * Notices that a kept directory is unmounted, replaced or rolled back while its program runs. Saving
 * it then would replace newer data with older or none.
 */
export class DirectoryGuard {
  readonly #root: string;
  readonly #identity: string | null;
  #attempts: Attempts;
  /** The latest attempt that is known to be on the disk. */
  #written: SaveNumber | null;

  constructor(root: string, attempts: Attempts) {
    const stored = readStoredAttempts(root, attempts.store);
    this.#root = root;
    this.#identity = identify(root);
    this.#attempts = attempts;
    this.#written = stored && latestAttempt(stored);
  }

  get attempts(): Attempts {
    return this.#attempts;
  }

  async record(changes: Partial<Attempts>): Promise<void> {
    const attempts = { ...this.#attempts, ...changes };
    this.#attempts = attempts;
    if (await writeAttempts(this.#root, attempts)) this.#written = latestAttempt(attempts);
  }

  /** `unmarked` is the same directory without `.doozer`, as after `rsync --delete` or `git clean`. */
  check(): 'intact' | 'unmarked' | 'replaced' {
    const root = this.#root;
    const identity = identify(root);
    if (identity === null) return 'replaced';
    if (readMark(root) === null) {
      return identity === this.#identity && listContents(root).length > 0 ? 'unmarked' : 'replaced';
    }
    if (this.#written === null) return 'intact';
    const stored = readStoredAttempts(root, this.#attempts.store);
    return stored === null || isBehind(latestAttempt(stored), this.#written)
      ? 'replaced'
      : 'intact';
  }
}

function identify(root: string): string | null {
  const stats = statSync(root, { throwIfNoEntry: false });
  return stats === undefined ? null : `${stats.dev} ${stats.ino} ${stats.birthtimeMs}`;
}
