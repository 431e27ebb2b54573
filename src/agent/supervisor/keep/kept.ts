import type { Answers } from './choices.ts';

/** Data that goes where a program goes. */
export type Kept = {
  /** Whether it was here when the cluster got this note. */
  readonly bears: (note: string) => boolean;
  /**
   * Gets the newest. May be repeated. Resolves with a word for people, or `null`. `isElsewhere`: the cluster says that another
   * machine started last. `beforeSave` is called if the data has to be saved before the program starts.
   *
   * @throws ERR_BAD_ARGUMENT when that will never be, ChoiceNeeded if the operator has to decide.
   */
  readonly prepare: (
    signal: AbortSignal,
    isElsewhere: boolean,
    answers: Answers,
    beforeSave: () => Promise<void>,
  ) => Promise<string | null>;
  /** From here on this machine has the newest. `note`: what the cluster noted of it; `null`: there is none. May be repeated. */
  readonly start: (note: string | null) => Promise<void>;
  /** Goes on with what is here, without asking the store. `false`: it is not the newest, as far as is known here. */
  readonly resume: () => boolean;
};

/** The cluster's note of the machine that started last, and so has the newest data of a run; during one turn. */
export type LastStart = {
  /** What tells the note from all others; `null`: there is none. */
  readonly read: () => Promise<string | null>;
  /** Notes this machine. @throws when its turn is over. */
  readonly write: () => Promise<string>;
};
