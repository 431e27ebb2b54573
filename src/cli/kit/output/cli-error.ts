import type { Effect } from '../../../base/index.ts';

/** The exit statuses of `doozer`. */
export const status = {
  done: 0,
  /** A revision guard failed. */
  mismatch: 1,
  /** The requested item does not exist, or a transaction's comparisons failed. */
  not: 1,
  failed: 2,
  /** `config` could not verify that every program uses the configuration. */
  unconfirmed: 3,
  /** `lock --try` found the lock taken. */
  busy: 122,
  /** A lock or leadership was lost while a program ran under it. */
  lost: 123,
  /** The program exists but cannot be run, as in a shell. */
  cannotRun: 126,
  /** The program does not exist, as in a shell. */
  notFound: 127,
  /** The command is missing or unknown, or has wrong or conflicting arguments. */
  usage: 127,
  interrupted: 130,
} as const;

type CliErrorOptions = {
  /** Further text to print below the message. */
  readonly explanation?: string;
  /** Defaults to `none`, which means that the command certainly had no effect. */
  readonly effect?: Effect;
};

/** An error that ends a command, with a message for the user and an exit status. */
export class CliError extends Error {
  override readonly name = 'CliError';
  readonly status: number;
  readonly explanation: string | null;
  readonly effect: Effect;

  constructor(line: string, exitStatus: number = status.failed, options: CliErrorOptions = {}) {
    super(line);
    this.status = exitStatus;
    this.explanation = options.explanation ?? null;
    this.effect = options.effect ?? 'none';
  }
}
