import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import type {
  DataRequest,
  KeptData,
  LoadRequest,
  LoadResult,
  SaveRequest,
  SaveResult,
} from '../../run-loop/index.ts';
import { commandStore, type LastRun, type LocalCopy } from '../../run-state/index.ts';
import { readLineFile, toStrings, writeLineFile } from '../line-file.ts';
import type { RunDirectory } from '../run-directory.ts';
import type { CommandRunner } from './command.ts';

export type SaveCommands = {
  readonly save: string;
  readonly load: string | null;
  readonly cwd: string;
};

/** The ids of the latest starts on this machine, and the number of the last save of its data. */
type Progress = { readonly starts: readonly string[]; readonly count: number };

/** The file in which releases up to 0.6.0 stored the cluster's note of their last start. */
const noteFile = 'data';

const toSave = (count: number): SaveResult['save'] => ({
  store: commandStore,
  name: String(count).padStart(12, '0'),
});

const progressPath = (run: RunDirectory): string => join(run.path, 'progress');

function readProgress(run: RunDirectory): Progress {
  const { count, starts } = readLineFile(progressPath(run)) ?? {};
  return { starts: toStrings(starts), count: Number.isSafeInteger(count) ? Number(count) : 0 };
}

export const readCommandCopy = (
  run: RunDirectory,
  { count, starts }: Progress = readProgress(run),
): LocalCopy => ({ starts, note: run.readFirstLine(noteFile) || null, save: toSave(count) });

/**
 * Data that the user's `--load` and `--save` commands transfer. doozer only decides when and on which
 * machine they run.
 */
export class CommandSyncedData implements KeptData {
  readonly view: KeptData['view'];
  readonly #runDirectory: RunDirectory;
  readonly #commands: SaveCommands;
  readonly #runCommand: CommandRunner;
  #progress: Progress;

  constructor(runDirectory: RunDirectory, commands: SaveCommands, runCommand: CommandRunner) {
    this.view = { folder: commands.cwd, store: commands.save, isCopy: false, isCommand: true };
    this.#runDirectory = runDirectory;
    this.#commands = commands;
    this.#runCommand = runCommand;
    this.#progress = readProgress(runDirectory);
  }

  readCopy(): LocalCopy {
    return readCommandCopy(this.#runDirectory, this.#progress);
  }

  writeStarts(starts: readonly string[], last: LastRun | null): Promise<void> {
    return this.#write({
      starts,
      count: Math.max(this.#progress.count, Number(last?.saves[commandStore] ?? 0)),
    });
  }

  async load(request: LoadRequest): Promise<LoadResult> {
    const { load } = this.#commands;
    if (load === null) return { line: null };
    const { last } = request;
    // Clear the record first, so that a partial load is never mistaken for current data.
    await this.#write({ starts: [], count: 0 });
    if (!this.#runDirectory.writeFirstLine(noteFile, '')) {
      throw new Error(`cannot write ${this.#runDirectory.path}/${noteFile}: is the disk full?`);
    }
    await this.#run('--load', load, request);
    const loaded = { save: null, savedAtMs: last?.savedAtMs ?? null, isFinal: null };
    return { line: 'its data was loaded by --load', loaded };
  }

  async save(request: SaveRequest): Promise<SaveResult> {
    // Unlike doozer's own store, a command cannot reject a machine that has lost the lock.
    if (!request.hasLock()) throw new Error('not saved: the lock was lost');
    await this.#run('--save', this.#commands.save, request);
    // The cluster must never learn a number that this machine could forget.
    await this.#write({ count: this.#progress.count + 1 }).catch(() => undefined);
    return { save: toSave(this.#progress.count), isConsistent: true };
  }

  // doozer knows neither where the data is, nor what the commands have stored.
  readonly isIntact = (): boolean => true;
  readonly resume = (): boolean => true;
  readonly readStoreIds = async (): Promise<readonly string[]> => [];
  readonly findEqualSave = async (): Promise<null> => null;
  readonly isBehindStore = async (): Promise<boolean> => false;
  readonly markUnchecked = async (): Promise<void> => undefined;
  readonly findNewerSave = async (): Promise<null> => null;
  readonly recordStart = async (): Promise<void> => undefined;
  readonly verify = async (): Promise<null> => null;

  async #write(changes: Partial<Progress>): Promise<void> {
    await writeLineFile(progressPath(this.#runDirectory), { ...this.#progress, ...changes });
    this.#progress = { ...this.#progress, ...changes };
  }

  #run(optionName: string, line: string, request: DataRequest): Promise<void> {
    const { cwd } = this.#commands;
    return this.#runCommand({ optionName, line, cwd, timeoutMs: limits.keptTransferMs }, request);
  }
}
