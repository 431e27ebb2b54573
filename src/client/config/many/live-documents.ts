// Validates the documents of `configs` one by one, and keeps the last valid value of each.
import { errorMessage, formatCount, sameBytes } from '../../../base/index.ts';
import type { ConfigState } from '../../../protocol/native/index.ts';
import type { FileChange } from '../../data/index.ts';
import type { LiveState } from '../reader.ts';
import { InvalidValueError } from '../schema.ts';
import { type ConfigFile, findRevision, type Position, type Snapshot } from '../snapshot.ts';
import { Waiters } from '../waiters.ts';
import { type Batch, Batches } from './batches.ts';
import type { DocumentSchema, Outcome } from './document-schema.ts';

/** A difference between two results of `Configs.changes`. */
export type ConfigsChange<Value> = {
  readonly name: string;
  /** `undefined` if the document was deleted. */
  readonly value: Value | undefined;
  /** `undefined` if the document is new. */
  readonly previous: Value | undefined;
};

type LiveDocumentsDeps<Value> = {
  readonly schema: DocumentSchema<Value>;
  readonly closing: AbortController;
  readonly documentsMax: number;
  /** Returns the last valid files of an earlier run. */
  readonly listCached: () => readonly ConfigFile[];
  /** Called with the new errors after each batch, before the waiters are woken. */
  readonly onSettled: (errors: readonly InvalidValueError[]) => void | Promise<void>;
};

const isSameFile = (a: ConfigFile | undefined, b: ConfigFile): boolean =>
  a?.revision === b.revision && sameBytes(a.body, b.body);

/** Returns true if the document was deleted between its versions `old` and `file`. Only a listing shows that. */
const isRecreated = (old: ConfigFile | undefined, file: ConfigFile | null | undefined): boolean =>
  old !== undefined && (file?.created ?? 0) > old.revision;

/** All maps are by name, and change together in one synchronous step. */
export class LiveDocuments<Value> implements LiveState {
  readonly values = new Map<string, Value>();
  readonly errors = new Map<string, InvalidValueError>();
  /** The files of `values`. */
  readonly validFiles = new Map<string, ConfigFile>();
  /** The files whose validation has ended, whether valid or not. */
  readonly storedFiles = new Map<string, ConfigFile>();
  /** The newest revision among `validFiles`. */
  revision = 0;
  failure: Error | null = null;
  latest: Position | null = null;
  settled: Position | null = null;
  readonly waiters: Waiters;
  readonly listeners = new Set<(change: ConfigsChange<Value>) => void>();
  readonly #deps: LiveDocumentsDeps<Value>;
  /** The documents that were created beyond the limit. They are validated once there is room. */
  readonly #excess = new Set<string>();
  readonly #batches = new Batches();
  /** The new documents that are being validated. */
  #reservedCount = 0;
  #hasValue = false;

  constructor(deps: LiveDocumentsDeps<Value>) {
    this.#deps = deps;
    this.waiters = new Waiters(deps.closing.signal);
  }

  get hasValue(): boolean {
    return this.#hasValue;
  }

  get state(): ConfigState {
    const { size } = this.errors;
    const problem = size === 0 ? null : formatCount(size, 'invalid document');
    return { revision: this.revision, isDocument: false, problem };
  }

  /** The number of documents that can still be created. */
  get freeCount(): number {
    return (
      this.#deps.documentsMax - (this.storedFiles.size - this.#excess.size) - this.#reservedCount
    );
  }

  toExcessError(path: string): InvalidValueError {
    const { documentsMax } = this.#deps;
    const message = `a glob can have up to ${documentsMax} documents; spread them over several directories, with a call of configs for each`;
    return new InvalidValueError([{ path, message }]);
  }

  /** Replaces all documents. */
  accept({ files, origin, through }: Snapshot): void {
    const changes: Batch['files'] = new Map();
    for (const name of [...this.storedFiles.keys(), ...this.#batches.listNames()])
      changes.set(name, null);
    for (const file of files) {
      const name = this.#deps.schema.toName(file.path);
      const isKnown = !this.#batches.has(name) && isSameFile(this.storedFiles.get(name), file);
      if (isKnown) changes.delete(name);
      else changes.set(name, file);
    }
    this.#advance(changes, { origin, through });
  }

  acceptChanges(changes: readonly FileChange[], through: number): void {
    const { schema } = this.#deps;
    const files = new Map(changes.map(({ file, path }) => [schema.toName(path), file]));
    this.#advance(files, { origin: 'cluster', through });
  }

  /** Like `settled`, for one document. */
  getSettled(path: string): Position | null {
    const isPending = !this.#hasValue || this.#batches.has(this.#deps.schema.toName(path));
    return isPending ? this.settled : this.latest;
  }

  /** Returns true if the settled state has exactly `files`: in all, or at `path`. */
  hasSettledOn(files: readonly ConfigFile[], path?: string): boolean {
    const { schema } = this.#deps;
    const { storedFiles } = this;
    const count =
      path === undefined ? storedFiles.size : Number(storedFiles.has(schema.toName(path)));
    return (
      files.length === count &&
      files.every((file) => isSameFile(storedFiles.get(schema.toName(file.path)), file))
    );
  }

  /** Ends the updates with an error, after those that have arrived. */
  async fail(cause: unknown): Promise<void> {
    await this.waiters.waitUntil(() => this.#batches.oldest === undefined);
    this.#end(cause);
  }

  #end(cause: unknown): void {
    const { closing } = this.#deps;
    if (closing.signal.aborted) return;
    this.failure = cause instanceof Error ? cause : new Error(errorMessage(cause), { cause });
    closing.abort();
  }

  #advance(files: Batch['files'], position: Position): void {
    const batch = this.#batches.add(files, this.latest);
    this.latest = position;
    if (this.settled !== null || batch.before === null) this.#tryStart(batch);
  }

  #tryStart(batch: Batch): void {
    if (this.#batches.tryStart(batch)) this.#run(batch).catch((error: unknown) => this.#end(error));
  }

  /** Rejects if the updates end. */
  async #run(batch: Batch): Promise<void> {
    const { closing, schema } = this.#deps;
    const isStart = batch.before === null;
    const removed = this.#listRemoved(batch);
    const { admitted, refused } = this.#admit(batch, removed);
    if (refused.length > 0 && isStart) throw this.toExcessError(schema.glob);
    const newCount = admitted.filter(({ path }) => !this.#isCounted(schema.toName(path))).length;
    this.#reservedCount += newCount;
    // If no document is valid yet, the schema may be slow for all, and the program must not start without any.
    const outcomes = await schema.validateAll(admitted, (validCount) => isStart && validCount > 0);
    const recovered = isStart ? await this.#recover(outcomes) : [];
    closing.signal.throwIfAborted();

    this.#reservedCount -= newCount;
    const excess = refused.map((file) => schema.reject(file, this.toExcessError(file.path)));
    const errors = this.#store(removed, recovered, [...outcomes, ...excess]);
    for (const { name } of excess) this.#excess.add(name);
    const unblocked = this.#batches.finish(batch);
    this.settled = this.#batches.oldest?.before ?? this.latest;
    for (const next of unblocked) this.#tryStart(next);
    await this.#announce(errors, isStart);
  }

  async #announce(errors: readonly InvalidValueError[], isStart = false): Promise<void> {
    await this.#deps.onSettled(errors);
    this.#hasValue ||= isStart;
    this.waiters.wake();
  }

  /** Returns the new errors. */
  #store(
    removed: ReadonlySet<string>,
    recovered: readonly Outcome<Value>[],
    outcomes: readonly Outcome<Value>[],
  ): InvalidValueError[] {
    const errors: InvalidValueError[] = [];
    const isNewest = (name: string): boolean =>
      this.validFiles.get(name)?.revision === this.revision;
    // A cluster that was reverted has lower revisions.
    const hasLostNewest =
      [...removed].some(isNewest) ||
      outcomes.some(({ file, name }) => isNewest(name) && file.revision < this.revision);
    for (const name of removed) this.#remove(name);
    for (const outcome of recovered) if ('value' in outcome) this.#setValue(outcome);
    for (const outcome of outcomes) {
      const { file, name } = outcome;
      this.storedFiles.set(name, file);
      this.#excess.delete(name);
      if ('value' in outcome) {
        this.#setValue(outcome);
        this.errors.delete(name);
      } else {
        this.errors.set(name, outcome.error);
        errors.push(outcome.error);
        outcome.late
          ?.then((late) => this.#storeLate(late))
          .catch((error: unknown) => this.#end(error));
      }
    }
    if (hasLostNewest) this.revision = findRevision([...this.validFiles.values()]);
    return errors;
  }

  async #storeLate(outcome: Outcome<Value>): Promise<void> {
    if (this.storedFiles.get(outcome.name) === outcome.file && !this.#deps.closing.signal.aborted)
      await this.#announce(this.#store(new Set(), [], [outcome]));
  }

  #isCounted(name: string): boolean {
    return this.storedFiles.has(name) && !this.#excess.has(name);
  }

  #listRemoved({ deleted, files }: Batch): Set<string> {
    const removed = new Set([...deleted].filter((name) => this.storedFiles.has(name)));
    for (const [name, file] of files)
      if (isRecreated(this.storedFiles.get(name), file)) removed.add(name);
    return removed;
  }

  /** Returns the files that need a validation, and the new ones for which there is no room. */
  #admit(batch: Batch, removed: ReadonlySet<string>): Record<'admitted' | 'refused', ConfigFile[]> {
    const admitted: ConfigFile[] = [];
    const refused: ConfigFile[] = [];
    let freeCount = this.freeCount + [...removed].filter((name) => !this.#excess.has(name)).length;
    // An older document gets a free place first.
    const promoted = new Map<string, ConfigFile>();
    for (const name of this.#excess) {
      if (freeCount <= 0) break;
      const file = this.storedFiles.get(name);
      if (file === undefined || this.#batches.has(name)) continue;
      promoted.set(name, file);
      freeCount--;
    }
    for (const [name, file] of batch.files) {
      if (file === null) continue;
      const known =
        removed.has(name) || this.#excess.has(name) ? undefined : this.storedFiles.get(name);
      if (isSameFile(known, file)) continue;
      if (known === undefined && freeCount <= 0) refused.push(file);
      else admitted.push(file);
      if (known === undefined && freeCount > 0) freeCount--;
    }
    for (const [name, file] of promoted) {
      this.#batches.extend(batch, name, file);
      admitted.push(file);
    }
    return { admitted, refused };
  }

  /** Validates the cached versions of the documents that are invalid at the start. */
  #recover(outcomes: readonly Outcome<Value>[]): Promise<Outcome<Value>[]> {
    const { listCached, schema } = this.#deps;
    const invalid = new Map(
      outcomes.filter((one) => 'error' in one).map(({ file }) => [file.path, file]),
    );
    const earlier = listCached().filter((cached) => {
      const file = invalid.get(cached.path);
      return file !== undefined && !isSameFile(cached, file) && !isRecreated(cached, file);
    });
    return schema.validateAll(earlier, () => true);
  }

  #setValue({ file, name, value }: Extract<Outcome<Value>, { value: unknown }>): void {
    const previous = this.values.get(name);
    this.values.set(name, value);
    this.validFiles.set(name, file);
    this.revision = Math.max(this.revision, file.revision);
    for (const listener of this.listeners) listener({ name, value, previous });
  }

  #remove(name: string): void {
    const previous = this.values.get(name);
    for (const map of [this.errors, this.validFiles, this.storedFiles, this.#excess])
      map.delete(name);
    if (!this.values.delete(name)) return;
    for (const listener of this.listeners) listener({ name, value: undefined, previous });
  }
}
