import { limits } from '../../../base/index.ts';
import {
  type DataRequest,
  describeError,
  type KeptData,
  type LoadRequest,
  type LoadResult,
  type SaveName,
  type SaveRequest,
  type SaveResult,
} from '../../run-loop/index.ts';
import { isBehind, type LocalCopy } from '../../run-state/index.ts';
import { readLineFile, toStrings, writeLineFile } from '../line-file.ts';
import type { ProcessInfo } from '../processes.ts';
import { latestAttempt, readAttempts } from './attempts.ts';
import type { CommandRunner } from './command.ts';
import { retryWithSpace } from './full-store.ts';
import { readLatestNumber } from './holders.ts';
import { readIdentity } from './identity.ts';
import { KeptDirectory } from './kept-directory.ts';
import { metadataPath, readMark } from './metadata.ts';
import { saveName } from './names.ts';
import type { KeptLocation } from './saver.ts';

export type DirectoryDataDeps = {
  readonly runName: string;
  /** A shell command that prepares the directory for copying while the program runs. */
  readonly beforeSaveCommand: string | null;
  readonly runCommand: CommandRunner;
  /** Returns a function that lists the program's processes. */
  readonly findProgram: () => () => readonly ProcessInfo[];
};

const readStarts = (root: string): readonly string[] =>
  toStrings(readLineFile(metadataPath(root, 'starts'))?.['starts']);

export function readDirectoryCopy(root: string): LocalCopy | null {
  const mark = readMark(root);
  if (mark?.state !== 'held') return null;
  const { count, holder } = latestAttempt(readAttempts(root, mark));
  const save = { store: mark.store, name: saveName(holder, count) };
  return { starts: readStarts(root), note: mark.note ?? null, save };
}

/** The data of one `--keep` option. */
export class DirectoryData implements KeptData {
  readonly view: KeptData['view'];
  readonly #location: KeptLocation;
  readonly #deps: DirectoryDataDeps;
  #directory: KeptDirectory;
  /** The token of a load that has not led to a start. Its retries reuse the claim in the store. */
  #loadToken: number | null = null;
  /** The content of `.doozer/starts`, in case the program deletes it. */
  #starts: readonly string[] = [];

  constructor(location: KeptLocation, deps: DirectoryDataDeps) {
    this.view = { folder: location.root, store: location.store.name, isCopy: false };
    this.#location = location;
    this.#deps = deps;
    this.#directory = new KeptDirectory(location, deps.runName);
  }

  readCopy(): LocalCopy | null {
    return readDirectoryCopy(this.#location.root);
  }

  async writeStarts(starts: readonly string[]): Promise<void> {
    await writeLineFile(metadataPath(this.#location.root, 'starts'), { starts });
    this.#starts = starts;
  }

  isIntact(): boolean {
    return this.#directory.isIntact();
  }

  async readStoreIds(): Promise<readonly string[]> {
    const identity = await readIdentity(this.#location, this.#deps.runName);
    return identity === null ? [] : [identity.id, identity.replaces ?? identity.id];
  }

  async findEqualSave(): Promise<SaveName | null> {
    // The command may fetch changes from outside the saved files.
    if (this.#deps.beforeSaveCommand !== null) return null;
    const directory = this.#directory;
    const name = await directory.findEqualSave();
    return name === null ? null : { store: directory.storeId, name };
  }

  async isBehindStore(): Promise<boolean> {
    const { root, store } = this.#location;
    const mark = readMark(root);
    // The operator has switched stores, so the new one decides.
    if ((mark?.address ?? store.name) !== store.name) return true;
    const identity = await readIdentity(this.#location, this.#deps.runName);
    if (identity?.id !== mark?.store || mark === null)
      throw new Error(`${store.name} has other data`);
    const stored = await readLatestNumber(store);
    const attempts = readAttempts(root, mark);
    return stored.holder >= mark.holder && isBehind(latestAttempt(attempts, stored.holder), stored);
  }

  resume(): boolean {
    this.#reset(null);
    this.#starts = readStarts(this.#location.root);
    return this.#directory.tryResume();
  }

  markUnchecked(): Promise<void> {
    return this.#directory.markUnchecked();
  }

  async load(request: LoadRequest): Promise<LoadResult> {
    const { answers, isNewOption = false, last, ranElsewhere, signal, token } = request;
    if (this.#loadToken !== token) this.#reset(token);
    // A retry because of another directory need not download this one again.
    const earlier = this.#directory.loaded;
    const isLoaded = earlier !== null && readMark(this.#location.root)?.state === 'loaded';
    if (isLoaded && (await this.findNewerSave()) === null) return { line: null, loaded: earlier };
    const beforeSave = (): Promise<void> => this.#beforeFirstSave(request);
    const line = await this.#retryWithSpace(() =>
      this.#directory.prepare(signal, ranElsewhere, answers, { beforeSave, isNewOption, last }),
    );
    const { loaded } = this.#directory;
    return loaded === null ? { line } : { line, loaded };
  }

  findNewerSave(): Promise<{ readonly isConsistent: boolean } | null> {
    return this.#directory.findNewerSave();
  }

  async recordStart(): Promise<void> {
    await this.#retryWithSpace(() => this.#directory.recordStart());
    this.#loadToken = null;
  }

  async save(request: SaveRequest): Promise<SaveResult> {
    const { answers, hasLock, isFinal, log, token } = request;
    const { beforeSaveCommand, findProgram } = this.#deps;
    await this.#beforeSave(request, !isFinal);
    const findProcesses = isFinal || beforeSaveCommand !== null ? null : findProgram();
    const directory = this.#directory;
    const saved = await this.#retryWithSpace(() =>
      directory.save(findProcesses, { answers, hasLock, isFinal, log, token }),
    ).finally(() => this.#restoreStarts().catch(() => undefined));
    return {
      save: { store: directory.storeId, name: saved.name },
      isConsistent: saved.isConsistent,
      consistentAt: saved.fallback?.asOf ?? null,
    };
  }

  verify(signal: AbortSignal): Promise<string | null> {
    const { folder, store } = this.view;
    return this.#directory.verify(signal).then(
      ([name]) =>
        name ? `"${name}" in ${store} is damaged; the next save uploads the data again` : null,
      (error: unknown) => `cannot verify the save of "${folder}": ${describeError(error)}`,
    );
  }

  #retryWithSpace<T>(work: () => Promise<T>): Promise<T> {
    const writer = { runName: this.#deps.runName, getHolder: () => this.#directory.holder };
    return retryWithSpace(this.#location, writer, work);
  }

  /** Without its latest start, the directory would not be recognised as the one that ran last. */
  async #restoreStarts(): Promise<void> {
    const latest = this.#starts.at(-1);
    if (
      latest === undefined ||
      readStarts(this.#location.root).includes(latest) ||
      !this.isIntact()
    )
      return;
    await this.writeStarts(this.#starts);
  }

  /** Drops what is in memory, because the directory and the store may have changed since. */
  #reset(loadToken: number | null): void {
    this.#directory = new KeptDirectory(this.#location, this.#deps.runName, this.#directory);
    this.#loadToken = loadToken;
  }

  async #beforeSave(request: DataRequest, isRunning: boolean): Promise<void> {
    const { beforeSaveCommand: line, runCommand } = this.#deps;
    const { excludedPaths = [], root: cwd } = this.#location;
    if (line === null) return;
    try {
      await runCommand(
        { optionName: '--before-save', line, cwd, timeoutMs: limits.keptCommandMs },
        request,
      );
    } catch (error) {
      // Once the program has stopped, the command may fail because it has no server to connect
      // to. The program's own files can be saved instead, unless `--exclude` omits some.
      if (isRunning || excludedPaths.length > 0 || request.signal.aborted) throw error;
      request.log(`${describeError(error)}; "${cwd}" is saved as the program left it`);
    }
  }

  /**
   * Runs `--before-save` ahead of the first save, which would otherwise lack the command's dump of
   * the excluded files.
   */
  async #beforeFirstSave(request: DataRequest): Promise<void> {
    if (!this.#location.excludedPaths?.length) return;
    // The command may need the program, so its failure must not prevent the start.
    await this.#beforeSave(request, false).catch((error: unknown) => {
      request.signal.throwIfAborted();
      request.log(
        `${describeError(error)}; the first save of "${this.view.folder}" lacks its result`,
      );
    });
  }
}
