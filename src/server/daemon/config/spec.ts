export type ValueFormat = {
  /** Completes the sentence "the value must be ...". */
  readonly expected: string;
  /** Returns the normalised value, or `null` if the text is invalid. */
  readonly parse: (text: string) => string | null;
};

export type NumberSpec = {
  /** Durations are in milliseconds. */
  readonly type: 'count' | 'bytes' | 'duration';
  readonly min: number;
  readonly max: number;
  /** The maximum in `doozerd`, if it differs. */
  readonly flagMax?: number;
  /** If true, 0 is also valid and disables the feature. */
  readonly zeroDisables?: boolean;
  readonly default?: number;
};

type StringSpec = {
  readonly type: 'string';
  readonly format?: ValueFormat;
  readonly default?: string;
  /** The default in `doozerd`, if it differs. */
  readonly flagDefault?: string;
};

type ListSpec = { readonly type: 'list'; readonly format: ValueFormat; readonly maxItems?: number };

export type OptionSpec = (NumberSpec | StringSpec | ListSpec | { readonly type: 'boolean' }) & {
  /** The name in `doozerd`: its long flag, its configuration key, and its `DOOZERD_` variable. */
  readonly flag: string;
  /** Other names of the flag, starting with that of the original doozer. */
  readonly aliases?: readonly string[];
  /** Names of the flag that are rejected with an error that gives `flag`. */
  readonly removedNames?: readonly string[];
  /** The name of the value in the help. */
  readonly placeholder?: string;
  /** The description. If two options share a flag, only one of them has it. */
  readonly help?: string;
  /** The environment variable of the original doozer. */
  readonly variable?: string;
  /** A variable that is rejected with an error that gives the current one. */
  readonly removedVariable?: string;
  /**
   * Set if the value must not be printed, and can be read from the file in `FLAG-file`. A `whole`
   * secret has no flag of its own, because other users can read the command line.
   */
  readonly secret?: 'whole' | 'part';
  /** True if the file of a secret may have several lines. */
  readonly isMultiline?: boolean;
  /** An option that others need not have, although they require it, if this one is set. */
  readonly replaces?: string;
  /** Options that must not be set together with this one, each with the reason. */
  readonly conflicts?: Readonly<Record<string, string>>;
  /** Options that must be set if this one is, each with the reason. */
  readonly requires?: Readonly<Record<string, string>>;
};

export const matching = (expected: string, isValid: (text: string) => boolean): ValueFormat => ({
  expected,
  parse: (text) => (isValid(text) ? text : null),
});

export const file = matching('the name of a file', (text) => text !== '');
