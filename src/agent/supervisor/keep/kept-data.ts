import type { OperatorAnswers } from './choices.ts';

/** Data that follows a program from machine to machine. */
export type KeptData = {
  /**
   * Returns true if the local data is from the program start that `note` identifies. `note` is the
   * cluster's record of the most recent start.
   */
  readonly matchesStartRecord: (note: string) => boolean;
  /**
   * Fetches the latest data, and resolves with a line for the log or `null`. Safe to retry.
   * `lastRanElsewhere` means that the cluster records another machine as the last to start. `beforeSave`
   * is called if the data has to be saved before the program starts.
   *
   * @throws ERR_BAD_ARGUMENT if retrying cannot help, ChoiceNeeded if the operator has to decide.
   */
  readonly prepare: (
    signal: AbortSignal,
    lastRanElsewhere: boolean,
    answers: OperatorAnswers,
    beforeSave: () => Promise<void>,
  ) => Promise<string | null>;
  /**
   * Records that this machine has the latest data from now on. `note` is the cluster's record of
   * the program's most recent start, if any. Safe to retry.
   */
  readonly recordStart: (note: string | null) => Promise<void>;
  /**
   * Continues with the local data without contacting the store. Returns false if it is not the
   * latest, as far as is known locally.
   */
  readonly tryResume: () => boolean;
};

/**
 * Reads and writes the cluster's record of which machine last started the program, and therefore
 * has the latest data. Valid while this machine holds the lock.
 */
export type LastStartRecord = {
  /** Returns a string that identifies the current record, or `null` if there is none. */
  readonly read: () => Promise<string | null>;
  /** Records this machine as the last to start. @throws if it no longer holds the lock. */
  readonly write: () => Promise<string>;
};
