import {
  isLatestCopy,
  type LastRun,
  type LocalCopy,
  type OptionsChange,
} from '../run-state/index.ts';
import type { KeptData } from './kept-data.ts';

/** A directory of `--keep`, or the command of `--save`. */
export type DataSource = { readonly directory: string } | { readonly command: string };

/** The data options with which the program last ran on this machine. */
export type StoredOptions = {
  /** Those of the last start that had any. */
  readonly sources: readonly DataSource[];
  /** True if the program has since run without any. */
  readonly ranWithout: boolean;
  /** The ids of starts that began to change the options, and were interrupted. */
  readonly starts: readonly string[];
  /** The value that this machine last gave to `ClusterRecord.unkept`. */
  readonly unkept?: string;
};

export type PreviousOptionsDeps = {
  readonly read: () => StoredOptions;
  /** Resolves when the value is durable. */
  readonly write: (options: StoredOptions) => Promise<void>;
  readonly readCopy: (source: DataSource) => LocalCopy | null;
};

export const toDataSource = ({ folder, isCommand, store }: KeptData['view']): DataSource =>
  isCommand === true ? { command: store } : { directory: folder };

const isSame = (one: object, other: object): boolean =>
  JSON.stringify(one) === JSON.stringify(other);

/**
 * Recognises this machine's data after a change of `--keep` or `--save`. Each option has its own
 * record of the starts, so that of a new option would call for a load.
 */
export class PreviousOptions {
  readonly #deps: PreviousOptionsDeps;
  readonly #sources: readonly DataSource[];
  #stored: StoredOptions;

  constructor(deps: PreviousOptionsDeps, data: readonly KeptData[]) {
    this.#deps = deps;
    this.#sources = data.map(({ view }) => toDataSource(view));
    this.#stored = deps.read();
  }

  get unkept(): string | undefined {
    return this.#stored.unkept;
  }

  get ranWithout(): boolean {
    return this.#stored.ranWithout;
  }

  recordUnkept(unkept: string): Promise<void> {
    return this.#write({ ...this.#stored, ranWithout: true, unkept });
  }

  /** Returns true if this machine has the data of that start under its previous options. */
  hasLatest(last: LastRun): boolean {
    const { sources, starts } = this.#stored;
    // A disk image from the middle of a change has the id, but not the saves since.
    if (starts.includes(last.id) && last.end === 'unsaved' && last.version === 0) return true;
    try {
      return sources.some((source) => isLatestCopy(this.#deps.readCopy(source), last));
    } catch {
      // A directory that cannot be read is no evidence.
      return false;
    }
  }

  /** Returns `null` if no option is new, or the program has never run here. */
  findChange(last: LastRun | null): OptionsChange | null {
    const { ranWithout, sources } = this.#stored;
    const isNew = this.#sources.map(
      (source) => ranWithout || (sources.length > 0 && !sources.some((one) => isSame(one, source))),
    );
    return isNew.includes(true)
      ? { isNew, hasLatest: last !== null && this.hasLatest(last), unkept: this.unkept }
      : null;
  }

  /** Call before the cluster learns of the start `id`, which follows `last`. */
  beginChange(id: string, last: LastRun | null): Promise<void> {
    const starts = this.#stored.starts.filter(
      (one, i, all) => one === last?.id || i === all.length - 1,
    );
    return this.#write({ ...this.#stored, starts: [...starts, id] });
  }

  /** Records that the program runs with the current options. A full disk must not prevent that. */
  async settle(): Promise<void> {
    const next =
      this.#sources.length === 0
        ? { ...this.#stored, ranWithout: true }
        : { sources: this.#sources, ranWithout: false, starts: [] };
    if (!isSame(next, this.#stored)) await this.#write(next).catch(() => undefined);
  }

  async #write(options: StoredOptions): Promise<void> {
    await this.#deps.write(options);
    this.#stored = options;
  }
}
