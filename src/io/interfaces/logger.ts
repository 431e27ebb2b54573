/**
 * Structured fields of a log line. Use the glossary's terms as keys. Never include secrets or file
 * contents.
 */
export type LogFields = Readonly<
  Record<string, string | number | boolean | null | readonly string[]>
>;

/** A structured logger. Paths may be logged, but secrets and values must not be. */
export type Logger = {
  /**
   * Logs a problem that needs an operator, such as a violated invariant, corrupt data or a disk
   * error.
   */
  readonly error: (fields: LogFields, message: string) => void;
  /** Logs a change of cluster state. A normal day's output should fit on one screen. */
  readonly info: (fields: LogFields, message: string) => void;
  /** Logs diagnostic detail. Disabled by default. */
  readonly debug: (fields: LogFields, message: string) => void;
  /** Returns a logger that adds `fields` to every line. */
  readonly child: (fields: LogFields) => Logger;
};
