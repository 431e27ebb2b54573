import type { Alarms, LogLevel } from '../base/index.ts';
import type { BackupHealth } from '../protocol/client/index.ts';

/**
 * The process and machine that a node runs in, as its operator sees and turns them. One for all lives of a
 * process.
 */
export type Host = {
  /** Since the process was started. */
  readonly uptimeMs: () => number;
  /** As of a few seconds ago; `null` where nobody can say. */
  readonly disk: () => { readonly freeBytes: number | null; readonly dataBytes: number | null };
  /** What it took lately to make the log durable, in the mean; `null`: nothing was saved. */
  readonly syncMs: () => number | null;
  /** A duration that several recent saves of the log reached, or that the save in progress has; 0: none. */
  readonly sustainedSyncMs: () => number;
  /** What the machine's clock shows, since 1970: for people, nothing is decided by it. */
  readonly clockMs: () => number;
  /** `null`: nothing is copied from here. */
  readonly backup: () => BackupHealth | null;
  /** Lines of the log that could not be written. */
  readonly lostLogLines: () => number;
  /** How much is logged now. */
  readonly logLevel: () => LogLevel;
  /** Holds until the next call or the end of the process. */
  readonly setLogLevel: (level: LogLevel) => void;
  /** What is the matter here, whoever found out. */
  readonly alarms: Alarms;
};
