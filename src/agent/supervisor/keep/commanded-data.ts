import type { RunFolder } from '../folder.ts';
import type { Kept } from './kept.ts';

/** The file that stores the cluster's last-start record from when the program last started here. */
const noteFile = 'data';

type Work = (signal: AbortSignal) => Promise<void>;

/**
 * Data that the user's `-load` and `-save` commands transfer. doozer only decides when and on which
 * machine they run.
 */
export class CommandedData implements Kept {
  readonly #run: RunFolder;
  readonly #load: Work | null;
  readonly #save: Work;

  constructor(run: RunFolder, load: Work | null, save: Work) {
    this.#run = run;
    this.#load = load;
    this.#save = save;
  }

  bears(note: string): boolean {
    return this.#run.read(noteFile) === note;
  }

  async prepare(signal: AbortSignal): Promise<string | null> {
    if (this.#load === null) return null;
    // Clear the record first, so that a partial load is never mistaken for current data.
    this.#note('');
    await this.#load(signal);
    return 'its data was loaded by -load';
  }

  async start(note: string | null): Promise<void> {
    if (note !== null) this.#note(note);
  }

  resume(): boolean {
    return true;
  }

  save(signal: AbortSignal): Promise<void> {
    return this.#save(signal);
  }

  #note(text: string): void {
    if (!this.#run.write(noteFile, text)) {
      throw new Error(`cannot write ${this.#run.path}/${noteFile}: is the disk full?`);
    }
  }
}
