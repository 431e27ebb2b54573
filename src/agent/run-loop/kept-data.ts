import {
  commandStore,
  type KeptView,
  type LastRun,
  type LocalCopy,
  type OperatorAnswers,
} from '../run-state/index.ts';

/** A save, by the id of its store and its name there. */
export type SaveName = NonNullable<LocalCopy['save']>;

export type DataRequest = {
  /** The fencing token of the lock, or 0. */
  readonly token: number;
  readonly signal: AbortSignal;
  readonly answers: OperatorAnswers;
  readonly log: (line: string) => void;
};

export type LoadRequest = DataRequest & {
  readonly last: LastRun | null;
  /** True if another machine ran the program last. */
  readonly ranElsewhere: boolean;
  /** True if the program ran here without this option, so the store may lack its latest data. */
  readonly isNewOption?: boolean;
};

export type LoadResult = {
  /** A line for the log. */
  readonly line: string | null;
  /** Absent if the local data stays. `isFinal` is `null` if the store does not record it. */
  readonly loaded?: {
    readonly save: SaveName | null;
    readonly savedAtMs: number | null;
    readonly isFinal: boolean | null;
  };
};

export type SaveRequest = DataRequest & {
  /** True if the program has exited. */
  readonly isFinal: boolean;
  /** Returns true if no other machine can have the lock at this moment. */
  readonly hasLock: () => boolean;
};

export type SaveResult = {
  readonly save: SaveName;
  readonly isConsistent: boolean;
  /** If it is not, the time of the latest save that is. */
  readonly consistentAt?: string | null;
};

/** Data that follows a program from machine to machine. Every call is safe to repeat. */
export type KeptData = {
  readonly view: Pick<KeptView, 'folder' | 'store' | 'isCopy' | 'isCommand'>;
  /** Returns `null` if there is no copy that a program has run with. */
  readonly readCopy: () => LocalCopy | null;
  /** Durably records the ids of the latest starts beside the data, which continues from `last`. */
  readonly writeStarts: (ids: readonly string[], last: LastRun | null) => Promise<void>;
  /** Returns false if the data was replaced or rolled back since this process last used it. */
  readonly isIntact: () => boolean;
  /** Returns the store's id and that of a store that it replaces, or none if it is empty. */
  readonly readStoreIds: () => Promise<readonly string[]>;
  /** Returns the latest save if the local copy is known to equal it. Does not use the store. */
  readonly findEqualSave: () => Promise<SaveName | null>;
  /** Asks the store whether it has a later save. Changes nothing. */
  readonly isBehindStore: () => Promise<boolean>;
  /** Continues with the local copy, without the store. Returns false if there is none. */
  readonly resume: () => boolean;
  /** Records that the program starts although the store could not confirm the local copy. */
  readonly markUnchecked: () => Promise<void>;
  /**
   * Fetches the latest data, unless it is here.
   *
   * @throws ERR_BAD_ARGUMENT if retrying cannot help, ChoiceNeeded if the operator has to decide.
   */
  readonly load: (request: LoadRequest) => Promise<LoadResult>;
  /** Returns a save that another machine has made since `load` began, or `null`. */
  readonly findNewerSave: () => Promise<{ readonly isConsistent: boolean } | null>;
  /** Records in the store that this machine has the data from now on. */
  readonly recordStart: () => Promise<void>;
  /** Returns `null` for data that is never saved. @throws ERR_SUPERSEDED if retrying cannot help. */
  readonly save: (request: SaveRequest) => Promise<SaveResult | null>;
  /** Reads back a part of the latest save, if that is due. Returns the problem that it found. */
  readonly verify: (signal: AbortSignal) => Promise<string | null>;
};

/** Returns the store's address for the record of the last run. */
export const toAddress = ({ view }: KeptData): string =>
  view.isCommand === true ? commandStore : view.store;
