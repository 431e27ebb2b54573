import { lstatSync, opendirSync, type Stats, statSync } from 'node:fs';
import { type Attempts, forgetAttempts, readStoredAttempts, writeAttempts } from './attempts.ts';
import { readMark } from './metadata.ts';
import { isReserved, joinRawPath } from './scan.ts';

/** The number of entries by which a directory is recognised once it has lost its mark. */
const sampleSize = 32;

/**
 * Notices that a kept directory is unmounted, replaced or rolled back while its program runs. Saving
 * it then would replace newer data with older or none.
 */
export class DirectoryGuard {
  readonly #root: string;
  readonly #identity: string | null;
  #sample: ReadonlyMap<string, string>;
  #attempts: Attempts;
  /** The record that is known to be on the disk. */
  #written: Attempts | null;

  constructor(root: string, attempts: Attempts) {
    this.#root = root;
    this.#identity = identify(statSync(root, { throwIfNoEntry: false }));
    this.#sample = sampleEntries(root);
    this.#attempts = attempts;
    this.#written = readStoredAttempts(root, attempts.store);
  }

  get attempts(): Attempts {
    return this.#attempts;
  }

  /**
   * Returns false if the record could not be written.
   *
   * @throws if the directory was replaced, because the record would make it look current.
   */
  async record(changes: Partial<Attempts>): Promise<boolean> {
    this.assertNotReplaced();
    const attempts = { ...this.#attempts, ...changes };
    this.#attempts = attempts;
    const isWritten = await writeAttempts(this.#root, attempts);
    if (isWritten) this.#written = attempts;
    return isWritten;
  }

  /** Records the number of a save that the store is about to show. */
  async recordCount(holder: number, count: number): Promise<void> {
    if (await this.record({ counts: { ...this.#attempts.counts, [holder]: count } })) return;
    // With an outdated record, the directory would pass for an older copy of itself.
    if (await forgetAttempts(this.#root)) this.#written = null;
  }

  /**
   * `unmarked` is the program's data without `.doozer`, as after `rsync --delete`, `git clean`, or a
   * rename of a new directory into its place.
   */
  check(): 'intact' | 'unmarked' | 'replaced' {
    const root = this.#root;
    const identity = identify(statSync(root, { throwIfNoEntry: false }));
    if (identity === null) return 'replaced';
    if (readMark(root) === null) {
      if (identity === this.#identity) return this.#hasKnownEntry() ? 'unmarked' : 'replaced';
      // An unmounted directory is on another device.
      const isSameDevice = identity.split(' ')[0] === this.#identity?.split(' ')[0];
      return isSameDevice && sampleEntries(root).size > 0 ? 'unmarked' : 'replaced';
    }
    if (this.#isRolledBack()) return 'replaced';
    this.#sample = sampleEntries(root);
    return 'intact';
  }

  assertNotReplaced(): void {
    if (this.check() === 'replaced') throw this.#replacedError();
  }

  /**
   * Returns a function that throws if the directory has since been replaced, even by a copy with the
   * same record. A save of the earlier contents must not be recorded in that copy.
   */
  pin(): () => void {
    // Without a birth time, Node reports the change time, which a running program alters.
    const read = (): string => {
      const stats = statSync(this.#root, { throwIfNoEntry: false });
      return `${stats?.dev} ${stats?.ino}`;
    };
    const pinned = read();
    return () => {
      if (read() !== pinned) throw this.#replacedError();
      this.assertNotReplaced();
    };
  }

  #replacedError(): Error {
    return new Error(`"${this.#root}" was emptied, unmounted or replaced during the save`);
  }

  /** A running program may create its files again in a directory that was emptied. */
  #hasKnownEntry(): boolean {
    const isSame = ([name, id]: [string, string]): boolean =>
      identifyEntry(this.#root, name) === id;
    return this.#sample.size === 0 || [...this.#sample].some(isSame);
  }

  #isRolledBack(): boolean {
    if (this.#written === null) return false;
    const stored = readStoredAttempts(this.#root, this.#written.store)?.counts ?? {};
    const written = Object.entries(this.#written.counts);
    return written.some(([holder, count]) => (stored[Number(holder)] ?? -1) < count);
  }
}

const identify = (stats: Stats | undefined): string | null =>
  stats === undefined ? null : `${stats.dev} ${stats.ino} ${stats.birthtimeMs}`;

const identifyEntry = (root: string, name: string): string | null =>
  identify(lstatSync(joinRawPath(root, name), { throwIfNoEntry: false }));

function sampleEntries(root: string): ReadonlyMap<string, string> {
  const sample = new Map<string, string>();
  const directory = opendirSync(root, { encoding: 'latin1' });
  try {
    while (sample.size < sampleSize) {
      const name = directory.readSync()?.name;
      if (name === undefined) break;
      const id = isReserved(root, name) ? null : identifyEntry(root, name);
      if (id !== null) sample.set(name, id);
    }
  } finally {
    directory.closeSync();
  }
  return sample;
}
