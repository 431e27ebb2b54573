// Validates the documents of `configs` one by one, and keeps the last valid value of each.
import { errorMessage, formatCount, sameBytes } from '../../../base/index.ts';
import type { ConfigState } from '../../../protocol/native/index.ts';
import type { FileChange } from '../../data/follow.ts';
import type { LiveState } from '../reader.ts';
import { InvalidValueError } from '../schema.ts';
import { type ConfigFile, findRevision, type Position, type Snapshot } from '../snapshot.ts';
import { Waiters } from '../waiters.ts';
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

/** The changes that have arrived, and have not been validated. */
class Batch {
  /** `null` for a deletion. */
  readonly files = new Map<string, ConfigFile | null>();
  /** Such a document does not keep its value, even if it was created again. */
  readonly deleted = new Set<string>();
  /** True if `files` has every document that exists. */
  isComplete = false;
}

const isSameFile = (a: ConfigFile | undefined, b: ConfigFile): boolean =>
  a?.revision === b.revision && sameBytes(a.body, b.body);

/** All maps are by name, and change together in one synchronous step. */
export class LiveDocuments<Value> implements LiveState {
  readonly values = new Map<string, Value>();
  readonly errors = new Map<string, InvalidValueError>();
  /** The files of `values`. */
  readonly validFiles = new Map<string, ConfigFile>();
  /** The files of the settled state, whether valid or not. */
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
  #batch = new Batch();
  #validating: Promise<void> | null = null;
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
    return this.#deps.documentsMax - (this.storedFiles.size - this.#excess.size);
  }

  toExcessError(path: string): InvalidValueError {
    const { documentsMax } = this.#deps;
    const message = `a glob can have up to ${documentsMax} documents; spread them over several directories, with a call of configs for each`;
    return new InvalidValueError([{ path, message }]);
  }

  /** Replaces all documents. */
  accept({ files, origin, through }: Snapshot): void {
    this.#batch.files.clear();
    this.#batch.isComplete = true;
    for (const file of files) this.#batch.files.set(this.#deps.schema.toName(file.path), file);
    this.#advance({ origin, through });
  }

  /** Changes that arrive during a validation are merged. */
  acceptChanges(changes: readonly FileChange[], through: number): void {
    for (const { file, path } of changes) {
      const name = this.#deps.schema.toName(path);
      this.#batch.files.set(name, file);
      if (file === null) this.#batch.deleted.add(name);
    }
    this.#advance({ origin: 'cluster', through });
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
    await this.#validating;
    this.#end(cause);
  }

  #end(cause: unknown): void {
    const { closing } = this.#deps;
    if (closing.signal.aborted) return;
    this.failure = cause instanceof Error ? cause : new Error(errorMessage(cause), { cause });
    closing.abort();
  }

  #advance(position: Position): void {
    this.latest = position;
    this.#validating ??= this.#validateLatest();
  }

  async #validateLatest(): Promise<void> {
    try {
      for (let next = this.latest; next !== this.settled; next = this.latest) {
        const batch = this.#batch;
        this.#batch = new Batch();
        const errors = await this.#validate(batch, next);
        await this.#deps.onSettled(errors);
        this.#hasValue = true;
        this.waiters.wake();
      }
    } catch (error) {
      this.#end(error);
    }
    this.#validating = null;
  }

  /** Returns the new errors. Rejects if the updates end. */
  async #validate(batch: Batch, position: Position | null): Promise<InvalidValueError[]> {
    const { closing, schema } = this.#deps;
    const removed = this.#listRemoved(batch);
    const { admitted, refused } = this.#admit(batch, removed);
    if (refused.length > 0 && this.settled === null) throw this.toExcessError(schema.glob);
    const outcomes = await schema.validateAll(admitted);
    const recovered = this.settled === null ? await this.#recover(outcomes) : [];
    closing.signal.throwIfAborted();

    const errors: InvalidValueError[] = [];
    const hasLostNewest = [...removed].some(
      (name) => this.validFiles.get(name)?.revision === this.revision,
    );
    for (const name of removed) this.#remove(name);
    for (const outcome of recovered) if ('value' in outcome) this.#setValue(outcome);
    const excess = refused.map((file) => schema.reject(file, this.toExcessError(file.path)));
    for (const outcome of [...outcomes, ...excess]) {
      const { file, name } = outcome;
      this.storedFiles.set(name, file);
      this.#excess.delete(name);
      if ('value' in outcome) {
        this.#setValue(outcome);
        this.errors.delete(name);
      } else {
        this.errors.set(name, outcome.error);
        errors.push(outcome.error);
      }
    }
    for (const { name } of excess) this.#excess.add(name);
    // A cluster that was reverted has lower revisions.
    if (hasLostNewest || batch.isComplete)
      this.revision = findRevision([...this.validFiles.values()]);
    this.settled = position;
    return errors;
  }

  #listRemoved({ deleted, files, isComplete }: Batch): Set<string> {
    const missing = isComplete
      ? [...this.storedFiles.keys()].filter((name) => !files.has(name))
      : [];
    return new Set([...deleted, ...missing].filter((name) => this.storedFiles.has(name)));
  }

  /** Returns the files that need a validation, and the new ones for which there is no room. */
  #admit(
    { files }: Batch,
    removed: ReadonlySet<string>,
  ): Record<'admitted' | 'refused', ConfigFile[]> {
    const admitted: ConfigFile[] = [];
    const refused: ConfigFile[] = [];
    let freeCount = this.freeCount + [...removed].filter((name) => !this.#excess.has(name)).length;
    for (const name of this.#excess) {
      if (freeCount === 0) break;
      const file = this.storedFiles.get(name);
      if (file === undefined || files.has(name) || removed.has(name)) continue;
      admitted.push(file);
      freeCount--;
    }
    for (const [name, file] of files) {
      if (file === null) continue;
      const known =
        removed.has(name) || this.#excess.has(name) ? undefined : this.storedFiles.get(name);
      if (isSameFile(known, file)) continue;
      if (known === undefined && freeCount === 0) refused.push(file);
      else admitted.push(file);
      if (known === undefined && freeCount > 0) freeCount--;
    }
    return { admitted, refused };
  }

  /** Validates the cached versions of the documents that are invalid at the start. */
  #recover(outcomes: readonly Outcome<Value>[]): Promise<Outcome<Value>[]> {
    const { listCached, schema } = this.#deps;
    const invalid = new Set(outcomes.filter((one) => 'error' in one).map(({ file }) => file.path));
    return schema.validateAll(listCached().filter(({ path }) => invalid.has(path)));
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
