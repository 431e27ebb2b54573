// Validates each snapshot of a configuration in turn, and keeps the last valid value.
import { errorMessage, limits } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { ConfigState, ConfigVerdict } from '../../protocol/native/index.ts';
import { warnEachTime } from '../common/index.ts';
import type { ConfigCache } from './cache.ts';
import type { LiveState } from './reader.ts';
import { describeStall } from './run-schema.ts';
import { InvalidValueError } from './schema.ts';
import { type ConfigFile, findRevision, hasSameFiles, type Snapshot } from './snapshot.ts';
import type { ConfigSource } from './source.ts';
import { Waiters } from './waiters.ts';

type LiveConfigDeps<Value> = {
  readonly path: string;
  readonly source: ConfigSource<Value>;
  readonly clock: Clock;
  readonly closing: AbortController;
  readonly cache: ConfigCache | null;
  readonly onError: (error: Error) => void;
  /** Called after each snapshot has been validated. */
  readonly onSettled: () => void;
};

export class LiveConfig<Value> implements LiveState {
  /** The last valid value, as a new object for each update. */
  current: { readonly value: Value; readonly revision: number } | null = null;
  /** Why `current` is not the value of `settled`. */
  error: Error | null = null;
  /** The error that ended the updates, or that prevented a first value. */
  failure: Error | null = null;
  /** The newest snapshot, and the newest whose validation has ended. */
  latest: Snapshot | null = null;
  settled: Snapshot | null = null;
  readonly waiters: Waiters;
  readonly #deps: LiveConfigDeps<Value>;
  #wasDocument = false;
  /** `error`, as the operator sees it. */
  #problem = '';
  #isStalled = false;
  #lastWarning = '';
  #validating: Promise<void> | null = null;

  constructor(deps: LiveConfigDeps<Value>) {
    this.#deps = deps;
    this.waiters = new Waiters(deps.closing.signal);
  }

  get hasValue(): boolean {
    return this.current !== null && this.settled !== null;
  }

  get state(): ConfigState {
    const problem = this.error && this.#problem;
    return { revision: this.current?.revision ?? 0, isDocument: this.#wasDocument, problem };
  }

  /** Snapshots that arrive during a validation are skipped, except for the latest. */
  accept(snapshot: Snapshot): void {
    this.latest = snapshot;
    if (this.#isStalled) this.waiters.wake();
    this.#validating ??= this.#validateLatest();
  }

  /** Ends the updates with an error, after those that have arrived. */
  async fail(cause: unknown): Promise<void> {
    await this.#validating;
    this.failure ??= this.#setError(cause, []);
    this.#deps.closing.abort();
  }

  /** Validates files that are not stored, and changes nothing. */
  async judge(files: readonly ConfigFile[]): Promise<ConfigVerdict> {
    const { closing, source } = this.#deps;
    try {
      await source.parse(files, { wasDocument: this.#wasDocument, onWarning: () => {} });
      return { problem: null, unread: await source.listUnread(files) };
    } catch (error) {
      if (closing.signal.aborted) throw error;
      return { problem: source.describeProblem(error, files) };
    }
  }

  async #validateLatest(): Promise<void> {
    const { closing, onSettled } = this.#deps;
    for (let next = this.latest; next !== null && next !== this.settled; next = this.latest) {
      await this.#validate(next);
      if (closing.signal.aborted) break;
      this.settled = next;
      this.waiters.wake();
      onSettled();
    }
    this.#validating = null;
  }

  async #validate(snapshot: Snapshot): Promise<void> {
    const { cache, closing, path } = this.#deps;
    const cached = this.current === null ? (cache?.snapshot ?? null) : null;
    // A document that was deleted while the program was down is an error too.
    this.#recordKind(cached?.files ?? []);
    const { error: earlier, settled } = this;
    // When the cluster responds again, it usually confirms what the program started from.
    const isConfirmed =
      settled !== null && settled.origin !== 'cluster' && hasSameFiles(settled, snapshot);
    try {
      if (!isConfirmed || this.current === null) await this.#use(snapshot);
      else if (earlier !== null) return;
      if (snapshot.origin === 'cluster') await cache?.write(snapshot);
    } catch (cause) {
      if (closing.signal.aborted) return;
      if (snapshot.origin === 'cache') return this.#warnOfInvalidCache(cause);
      if (cached !== null) {
        await this.#use(cached).then(
          () => warnEachTime(`${path} is invalid, so the program starts from ${cache?.file}`),
          (error: unknown) => this.#warnOfInvalidCache(error),
        );
        this.#recordKind(snapshot.files);
      }
      const error = this.#setError(cause, snapshot.files);
      if (this.current !== null) return;
      this.failure = error;
      closing.abort();
    }
  }

  async #use(snapshot: Snapshot): Promise<void> {
    const { files } = snapshot;
    const { closing, source } = this.#deps;
    const onWarning = (message: string): void => {
      if (message !== this.#lastWarning) warnEachTime(message);
      this.#lastWarning = message;
    };
    this.#recordKind(files);
    const parsing = source.parse(files, { wasDocument: this.#wasDocument, onWarning });
    const value = await this.#awaitSchema(parsing, snapshot);
    if (closing.signal.aborted) return;
    this.current = { value, revision: findRevision(files) };
    this.error = null;
  }

  /** Warns of a validation that stalls, and gives it up once there is a newer snapshot. */
  async #awaitSchema(parsing: Promise<Value>, snapshot: Snapshot): Promise<Value> {
    const { clock, closing, path } = this.#deps;
    const stall = describeStall(limits.configValidationStallMs);
    let isDone = false;
    const onDone = (): void => {
      isDone = true;
      this.waiters.wake();
    };
    parsing.then(onDone, onDone);
    await this.waiters.waitBriefly(() => isDone, clock, limits.configValidationStallMs);
    if (isDone || closing.signal.aborted) return parsing;
    warnEachTime(`Cannot use the latest value of ${path} yet: ${stall}`);
    this.#isStalled = true;
    await this.waiters.waitUntil(() => isDone || this.latest !== snapshot);
    this.#isStalled = false;
    if (isDone) return parsing;
    throw new InvalidValueError([{ path, message: stall }]);
  }

  #recordKind(files: readonly ConfigFile[]): void {
    if (files.length > 0) this.#wasDocument = this.#deps.source.findDocument(files) !== undefined;
  }

  #warnOfInvalidCache(error: unknown): void {
    const { cache, closing } = this.#deps;
    if (!closing.signal.aborted)
      warnEachTime(`Cannot use the cache file ${cache?.file}: ${errorMessage(error)}`);
  }

  #setError(cause: unknown, files: readonly ConfigFile[]): Error {
    const error = cause instanceof Error ? cause : new Error(errorMessage(cause), { cause });
    this.error = error;
    this.#problem = this.#deps.source.describeProblem(error, files);
    // An exception in the program's listener is its own, and must not end the updates.
    if (this.current !== null) void Promise.resolve(error).then(this.#deps.onError);
    return error;
  }
}
