import { limits } from '../../../base/index.ts';
import type { Entry } from '../../../core/raft/index.ts';
import {
  bodyLength,
  type Change,
  type File,
  isLoaded,
  type TreeState,
  takeValues,
  walkValuesRead,
} from '../../../core/tree/index.ts';
import { toChange } from '../../../protocol/index.ts';
import { findCopiesIn, type Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';

type EntryValuesDeps = Pick<CommonDeps, 'clock' | 'logger' | 'owner'> & {
  readonly valueRepair: { readonly isExamining: boolean };
  readonly values: Values;
  readonly quarantine: { readonly onValueLost: () => void };
};

type LoadedValues = {
  readonly files: readonly File[];
  readonly bodies: Uint8Array[];
  readonly caches: boolean;
};

/** The values of following entries are loaded too, so that a batch waits for the disk only once. */
const lookAheadEntries = 64;
const lookAheadBytes = 4 * 1024 * 1024;
/** After this many failed attempts, each of which waited for a repair, the value counts as lost. */
const attemptsMax = 3;

/** Loads the values that applying an entry reads, so that `apply` never waits for the disk. */
export class EntryValues {
  readonly #deps: EntryValuesDeps;
  /** Identifies the load in progress, or the delay after a failed one. */
  #currentLoadToken: object | null = null;
  #loaded: LoadedValues | null = null;
  #failureCount = 0;
  /** The entry whose values could not all be loaded in advance. */
  #failedIndex = 0;

  constructor(deps: EntryValuesDeps) {
    this.#deps = deps;
  }

  get isLoading(): boolean {
    return this.#currentLoadToken !== null;
  }

  get isAwaitingRepair(): boolean {
    return this.#failureCount > 0;
  }

  get isBlocked(): boolean {
    return this.#failureCount >= attemptsMax;
  }

  /** Runs `applyEntries` with the values of the last load in memory. */
  withLoaded(applyEntries: () => void): void {
    const loaded = this.#loaded;
    this.#loaded = null;
    if (loaded === null) applyEntries();
    else this.#deps.values.withBodies(loaded.files, loaded.bodies, applyEntries, loaded.caches);
  }

  /**
   * Returns true if `change` can be applied now. Otherwise loads its values and wakes the loop.
   *
   * @param peek  returns the nth entry after that of `change`, if it is queued.
   */
  prepare(state: TreeState, change: Change, peek: (nth: number) => Entry | null): boolean {
    if (!this.#deps.values.hasValueFiles) return true;
    // A transaction asks for the values that it really reads, which may not include the damaged one.
    const isOptional = this.#failureCount > 0 && !isCounter(change);
    const files = isOptional ? [] : listChangeValues(state, change);
    if (this.#confirmLoaded(files)) return true;
    // After a failure, a later entry's damaged value must not hold up this one.
    for (let nth = 1, bytes = 0; nth <= lookAheadEntries && this.#failureCount === 0; nth++) {
      const entry = peek(nth);
      for (const file of entry === null ? [] : listChangeValues(state, toChange(entry))) {
        bytes += bodyLength(file);
        if (bytes <= lookAheadBytes) files.push(file);
      }
      if (entry === null || bytes > lookAheadBytes) break;
    }
    this.#load(change, files, true);
    return false;
  }

  /** Like `prepare`, for a paused entry. It may read any amount, so it bypasses the cache. */
  prepareToResume(change: Change, files: readonly File[]): boolean {
    if (this.#confirmLoaded(files)) return true;
    this.#load(change, files, false);
    return false;
  }

  /** Call when the state is replaced. */
  reset(): void {
    this.#currentLoadToken = null;
    this.#loaded = null;
    this.#failureCount = 0;
  }

  #confirmLoaded(files: readonly File[]): boolean {
    if (!files.every(isLoaded)) return false;
    this.#failureCount = 0;
    return true;
  }

  #load(change: Change, files: readonly File[], caches: boolean): void {
    const { clock, logger, owner, quarantine, valueRepair, values } = this.#deps;
    const pending = {};
    this.#currentLoadToken = pending;
    const resume = (): void => {
      if (this.#currentLoadToken !== pending) return;
      this.#currentLoadToken = null;
      owner.wakeLoop();
    };
    const onLoaded = (error: Error | null): void => {
      if (this.#currentLoadToken !== pending) return;
      if (error === null) {
        this.#failureCount = 0;
        this.#loaded = { files, bodies: files.map(({ body }) => body), caches };
        return resume();
      }
      this.#failedIndex = change.index;
      if (++this.#failureCount === attemptsMax)
        logger.error({ error: error.message }, 'the next entry needs a damaged value');
      // Repairing a large tree takes a while, but far less than replacing it.
      if (this.#failureCount >= attemptsMax && !valueRepair.isExamining) quarantine.onValueLost();
      clock.after(this.#failureCount === 1 ? 0 : limits.valueRepairWaitMs, resume);
    };
    const load = (): void => values.load(files, onLoaded, caches);
    if (change.index !== this.#failedIndex) return load();
    // A comparison for equality needs a value only if its operand is a copy of it.
    const copies = findCopiesIn(change.body, files);
    for (const [file, body] of copies) if (values.lost.has(file)) values.move(file, body);
    values.withBodies([...copies.keys()], [...copies.values()], load, false);
  }
}

const isCounter = ({ body }: Change): boolean =>
  body.kind === 'command' && body.envelope.command.kind === 'count';

const listChangeValues = (state: TreeState, { body }: Change): File[] =>
  body.kind === 'command' ? takeValues(walkValuesRead(state, body.envelope.command)).files : [];
