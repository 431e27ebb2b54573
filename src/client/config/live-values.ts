// Validates the entries of a subject as they change, and keeps the last valid value of each.
import { limits } from '../../base/index.ts';
import { warnEachTime } from '../common/index.ts';
import { type Batch, Batches } from './batches.ts';
import type { ConfigCache } from './cache/cache.ts';
import { CacheWriter } from './cache/writer.ts';
import { InvalidValueError } from './schema.ts';
import { type ConfigFile, findRevision, type Position, type Snapshot } from './snapshot.ts';
import {
  type Entry,
  type EntryChanges,
  isRecreated,
  isSameEntry,
  type Subject,
} from './subject.ts';
import { type Outcome, type Scheduler, toError, validateAll } from './validation.ts';
import { Waiters } from './waiters.ts';

/** A difference between two results of `Configs.changes`. */
export type ConfigsChange<Value> = {
  readonly name: string;
  /** `undefined` if the document was deleted. */
  readonly value: Value | undefined;
  /** `undefined` if the document is new. */
  readonly previous: Value | undefined;
};

type LiveValuesDeps<Value> = Scheduler & {
  readonly subject: Subject<Value>;
  readonly closing: AbortController;
  readonly cache: ConfigCache | null;
  /** Called with the new errors after each step, from the one with which the program can start. */
  readonly onSettled: (errors: readonly Error[]) => void;
};

/** All maps are by name, and change together in one synchronous step. */
export class LiveValues<Value> {
  readonly values = new Map<string, Value>();
  readonly errors = new Map<string, Error>();
  /** The entries of `values`. */
  readonly valid = new Map<string, Entry>();
  /** The last outcome of each entry, whether valid or not. */
  readonly outcomes = new Map<string, Outcome<Value>>();
  /** The newest revision among `valid`. */
  revision = 0;
  /** True once the program can start. */
  isStarted = false;
  /** The error that ended the updates, or that prevented the start. */
  failure: Error | null = null;
  /** The newest state that has arrived, and the newest whose validation has ended. */
  latest: Position | null = null;
  settled: Position | null = null;
  readonly waiters: Waiters;
  readonly listeners = new Set<(change: ConfigsChange<Value>) => void>();
  readonly #deps: LiveValuesDeps<Value>;
  readonly #entriesMax: number;
  readonly #cacheWriter: CacheWriter | null;
  /** The entries that were created beyond the limit. They are validated once there is room. */
  readonly #excess = new Set<string>();
  readonly #batches = new Batches();
  /** The new entries that are being validated. */
  #reservedCount = 0;

  constructor(deps: LiveValuesDeps<Value>, entriesMax: number = limits.configDocumentsMax) {
    const { cache, clock, closing, subject } = deps;
    this.#deps = deps;
    this.#entriesMax = entriesMax;
    this.waiters = new Waiters(closing.signal);
    this.#cacheWriter =
      cache &&
      new CacheWriter({
        clock,
        closing: closing.signal,
        intervalMs: subject.cacheIntervalMs,
        write: () => cache.write([...this.valid.values()].flatMap(({ files }) => files)),
      });
  }

  /** Why the required entry is invalid, or `null`. */
  get requiredError(): Error | null {
    return this.#required?.error ?? null;
  }

  get #required(): Outcome<Value> | undefined {
    const { requiredName } = this.#deps.subject;
    return requiredName === null ? undefined : this.outcomes.get(requiredName);
  }

  /** The number of entries that can still be created. */
  get freeCount(): number {
    return this.#entriesMax - (this.outcomes.size - this.#excess.size) - this.#reservedCount;
  }

  toExcessError(path: string): InvalidValueError {
    const message = `a glob can have up to ${this.#entriesMax} documents; spread them over several directories, with a call of configs for each`;
    return new InvalidValueError([{ path, message }]);
  }

  /** Replaces all entries. */
  accept({ files, origin, through }: Snapshot): void {
    const changes: EntryChanges = new Map();
    for (const name of [...this.outcomes.keys(), ...this.#batches.listNames()])
      changes.set(name, null);
    for (const entry of this.#deps.subject.group(files)) {
      if (this.#isSettledOn(entry)) changes.delete(entry.name);
      else changes.set(entry.name, entry);
    }
    this.acceptChanges(changes, { origin, through });
  }

  acceptChanges(changes: EntryChanges, position: Position): void {
    const batch = this.#batches.add(changes, this.latest, position.origin);
    this.latest = position;
    if (this.settled !== null || batch.before === null) this.#tryStart(batch);
  }

  /** Returns `settled`, or the newest state in which the entry `name` has been validated. */
  getSettled(name?: string): Position | null {
    const isPending = name === undefined || !this.isStarted || this.#batches.has(name);
    return isPending ? this.settled : this.latest;
  }

  /** Returns true if the settled state has exactly `files`: in all, or in the entry `name`. */
  hasSettledOn(files: readonly ConfigFile[], name?: string): boolean {
    const entries = this.#deps.subject.group(files);
    const count = name === undefined ? this.outcomes.size : Number(this.outcomes.has(name));
    return entries.length === count && entries.every((entry) => this.#isSettledOn(entry));
  }

  /** Ends the updates with an error, after those that have arrived. */
  async fail(cause: unknown): Promise<void> {
    await this.waiters.waitUntil(() => this.#batches.oldest === undefined);
    this.end(cause);
  }

  /** Ends the updates with an error, unless they have ended. */
  readonly end = (cause: unknown): void => {
    const { closing } = this.#deps;
    if (closing.signal.aborted) return;
    this.failure = toError(cause);
    closing.abort();
  };

  #getStored(name: string): Entry | undefined {
    return this.outcomes.get(name)?.entry;
  }

  #isSettledOn(entry: Entry): boolean {
    return !this.#batches.has(entry.name) && isSameEntry(this.#getStored(entry.name), entry);
  }

  #tryStart(batch: Batch): void {
    if (this.#batches.tryStart(batch)) this.#run(batch).catch(this.end);
  }

  /** Rejects if the updates end. */
  async #run(batch: Batch): Promise<void> {
    const { closing, subject } = this.#deps;
    const removed = this.#listRemoved(batch);
    const { admitted, refused } = this.#admit(batch, removed);
    if (refused.length > 0 && !this.isStarted) throw this.toExcessError(subject.glob);
    const newCount = admitted.filter(({ name }) => !this.#isCounted(name)).length;
    this.#reservedCount += newCount;
    // If no entry is valid yet, the schema may be slow for all, and the program must not start without any.
    const isUrgent = (validCount: number): boolean => !this.isStarted && validCount > 0;
    const outcomes = await validateAll(this.#deps, admitted, subject.parse, isUrgent);
    const recovered = this.isStarted ? [] : await this.#recover(outcomes);
    closing.signal.throwIfAborted();

    this.#reservedCount -= newCount;
    const excess = refused.map((entry) => ({ entry, error: this.toExcessError(entry.path) }));
    const errors = this.#store(removed, recovered, [...outcomes, ...excess]);
    for (const { name } of refused) this.#excess.add(name);
    if (batch.origin === 'cluster') await this.#saveCache();
    const unblocked = this.#batches.finish(batch);
    this.settled = this.#batches.oldest?.before ?? this.latest;
    this.#announce(errors);
    for (const next of unblocked) this.#tryStart(next);
  }

  async #storeLate(outcome: Outcome<Value>): Promise<void> {
    const { entry } = outcome;
    if (this.#getStored(entry.name) !== entry || this.#deps.closing.signal.aborted) return;
    const errors = this.#store(new Set(), [], [outcome]);
    if (this.settled?.origin === 'cluster') await this.#saveCache();
    this.#announce(errors);
  }

  async #saveCache(): Promise<void> {
    if (this.requiredError !== null) return;
    const saving = this.#cacheWriter?.save();
    if (!this.isStarted || this.#deps.subject.cacheIntervalMs === 0) await saving;
  }

  #announce(errors: readonly Error[]): void {
    if (this.#deps.closing.signal.aborted) return;
    this.isStarted ||= this.#checkStart();
    if (this.isStarted) this.#deps.onSettled(errors);
    this.waiters.wake();
  }

  /** Returns false if the program must wait for a value of the required entry. @throws if none can be expected. */
  #checkStart(): boolean {
    const required = this.#required;
    if (required?.error === undefined || this.values.has(required.entry.name)) return true;
    const { entry, error, late } = required;
    if (late !== undefined) warnEachTime(`Cannot use ${entry.path} yet: ${error.message}`);
    else if (this.settled?.origin === 'cache') this.#deps.cache?.warnUnusable(error);
    else throw error;
    return false;
  }

  /** Returns the new errors. */
  #store(
    removed: ReadonlySet<string>,
    recovered: readonly Outcome<Value>[],
    outcomes: readonly Outcome<Value>[],
  ): Error[] {
    const errors: Error[] = [];
    const isNewest = (name: string): boolean => this.valid.get(name)?.revision === this.revision;
    // The revision falls if the cluster was reverted, or the newest file of a directory is deleted.
    const hasLostNewest =
      [...removed].some(isNewest) ||
      outcomes.some(({ entry }) => isNewest(entry.name) && entry.revision < this.revision);
    for (const name of removed) this.#remove(name);
    for (const outcome of recovered)
      if (outcome.error === undefined) this.#setValue(outcome.entry, outcome.value);
    for (const outcome of outcomes) {
      const { name } = outcome.entry;
      this.outcomes.set(name, outcome);
      this.#excess.delete(name);
      if (outcome.error === undefined) {
        this.#setValue(outcome.entry, outcome.value);
        this.errors.delete(name);
      } else {
        this.errors.set(name, outcome.error);
        errors.push(outcome.error);
        outcome.late?.then((late) => this.#storeLate(late)).catch(this.end);
      }
    }
    if (hasLostNewest) this.revision = findRevision([...this.valid.values()]);
    return errors;
  }

  #isCounted(name: string): boolean {
    return this.outcomes.has(name) && !this.#excess.has(name);
  }

  #listRemoved({ deleted, entries }: Batch): Set<string> {
    const removed = new Set([...deleted].filter((name) => this.outcomes.has(name)));
    for (const [name, entry] of entries)
      if (isRecreated(this.#getStored(name), entry)) removed.add(name);
    return removed;
  }

  /** Returns the entries that need a validation, and the new ones for which there is no room. */
  #admit(batch: Batch, removed: ReadonlySet<string>): Record<'admitted' | 'refused', Entry[]> {
    const admitted: Entry[] = [];
    const refused: Entry[] = [];
    let freeCount = this.freeCount + [...removed].filter((name) => !this.#excess.has(name)).length;
    // An older entry gets a free place first.
    const promoted: Entry[] = [];
    for (const name of this.#excess) {
      if (freeCount <= 0) break;
      const entry = this.#getStored(name);
      if (entry === undefined || this.#batches.has(name)) continue;
      promoted.push(entry);
      freeCount--;
    }
    for (const [name, entry] of batch.entries) {
      if (entry === null) continue;
      const known = removed.has(name) || this.#excess.has(name) ? undefined : this.#getStored(name);
      if (isSameEntry(known, entry)) continue;
      if (known === undefined && freeCount <= 0) refused.push(entry);
      else admitted.push(entry);
      if (known === undefined && freeCount > 0) freeCount--;
    }
    for (const entry of promoted) this.#batches.extend(batch, entry);
    return { admitted: [...admitted, ...promoted], refused };
  }

  /** Validates the cached versions of the entries that are invalid at the start. */
  async #recover(outcomes: readonly Outcome<Value>[]): Promise<Outcome<Value>[]> {
    const { cache, subject } = this.#deps;
    const invalid = new Map(
      outcomes.filter(({ error }) => error).map(({ entry }) => [entry.name, entry]),
    );
    if (invalid.size === 0 || !cache?.snapshot) return [];
    const earlier = subject.group(cache.snapshot.files).filter((cached) => {
      const entry = invalid.get(cached.name);
      return entry !== undefined && !isSameEntry(cached, entry) && !isRecreated(cached, entry);
    });
    const isUrgent = (validCount: number): boolean =>
      validCount > 0 || invalid.size < outcomes.length;
    const recovered = await validateAll(this.#deps, earlier, subject.parse, isUrgent);
    const [first] = recovered;
    if (first && recovered.every(({ error }) => error)) cache.warnUnusable(first.error);
    return recovered;
  }

  #setValue(entry: Entry, value: Value): void {
    const { name } = entry;
    const previous = this.values.get(name);
    this.values.set(name, value);
    this.valid.set(name, entry);
    this.revision = Math.max(this.revision, entry.revision);
    for (const listener of this.listeners) listener({ name, value, previous });
  }

  #remove(name: string): void {
    const previous = this.values.get(name);
    for (const map of [this.errors, this.valid, this.outcomes, this.#excess]) map.delete(name);
    if (!this.values.delete(name)) return;
    for (const listener of this.listeners) listener({ name, value: undefined, previous });
  }
}
