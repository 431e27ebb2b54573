import type { RunDirectory } from '../run-directory.ts';
import type { KeptData } from './kept-data.ts';

/**
 * The local file with a copy of the cluster's record of which machine last started the program. It
 * is written each time the program starts here.
 */
const lastStartFile = 'data';

type Transfer = (signal: AbortSignal) => Promise<void>;

/**
 * Data that the user's `--load` and `--save` commands transfer. doozer only decides when and on which
 * machine they run.
 */
export class CommandSyncedData implements KeptData {
  readonly #runDirectory: RunDirectory;
  readonly #load: Transfer | null;
  readonly #save: Transfer;

  constructor(runDirectory: RunDirectory, load: Transfer | null, save: Transfer) {
    this.#runDirectory = runDirectory;
    this.#load = load;
    this.#save = save;
  }

  matchesStartRecord(note: string): boolean {
    return this.#runDirectory.readFirstLine(lastStartFile) === note;
  }

  async prepare(signal: AbortSignal): Promise<string | null> {
    if (this.#load === null) return null;
    // Clear the record first, so that a partial load is never mistaken for current data.
    this.#writeLastStart('');
    await this.#load(signal);
    return 'its data was loaded by --load';
  }

  async recordStart(note: string | null): Promise<void> {
    if (note !== null) this.#writeLastStart(note);
  }

  tryResume(): boolean {
    return true;
  }

  save(signal: AbortSignal): Promise<void> {
    return this.#save(signal);
  }

  #writeLastStart(text: string): void {
    if (!this.#runDirectory.writeFirstLine(lastStartFile, text)) {
      throw new Error(
        `cannot write ${this.#runDirectory.path}/${lastStartFile}: is the disk full?`,
      );
    }
  }
}
