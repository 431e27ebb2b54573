import type { LogLevel, ServerProgram } from '../../base/index.ts';
import type { Alarms } from '../../core/health/index.ts';
import type { BackupHealth } from '../../protocol/native/index.ts';

/** How much of a limit is in use. */
type LimitUsage = {
  /** The current count. */
  readonly used: number;
  /** The count at which further ones are rejected. */
  readonly max: number;
};

/** The disk space that the parts of a data directory take, in bytes. */
export type DirectorySizes = Readonly<
  Record<'log' | 'snapshots' | 'values' | 'history' | 'leftovers' | 'other', number>
> & {
  /** The absolute paths of the directories with earlier data, which the node does not use. */
  readonly leftoverPaths: readonly string[];
};

/**
 * Status and operator controls of the process and machine that a node runs in. Shared by all node
 * instances of a process.
 */
export type Host = {
  /** Selects the advice in messages. Default: `doozerd`. */
  readonly program?: ServerProgram | undefined;
  /** Returns the time since the process started. */
  readonly uptimeMs: () => number;
  /** Returns disk usage as of a few seconds ago. Unknown values are `null`. */
  readonly diskUsage: () => {
    readonly freeBytes: number | null;
    readonly dataBytes: number | null;
    readonly sizes?: DirectorySizes | null;
  };
  /** Returns how much of the node's limits its clients use, or `null` before it accepts clients. */
  readonly clientLoad?: () => {
    readonly connections: LimitUsage;
    readonly watches: LimitUsage;
    /** The watches and waits that this node instance has rejected. */
    readonly refusedWatchCount: number;
    /** True if requests wait for memory. */
    readonly isMemoryContended: boolean;
  } | null;
  /** Returns the mean duration of recent log syncs, or `null` if nothing has been saved. */
  readonly meanSyncMs: () => number | null;
  /**
   * Returns a duration that several recent log writes, or the write in progress, have reached.
   * Returns 0 if there is none.
   */
  readonly sustainedSyncMs: () => number;
  /** Returns the wall-clock time in Unix milliseconds. For display only. */
  readonly wallClockMs: () => number;
  /** Returns the number of full garbage collections. The simulator omits it, to stay deterministic. */
  readonly countCollections?: () => number;
  /** Returns the backup status, or `null` if this node does not write backups. */
  readonly backupStatus: () => BackupHealth | null;
  /** Returns the number of log lines that could not be written. */
  readonly lostLogLines: () => number;
  /** Returns the current log level. */
  readonly logLevel: () => LogLevel;
  /** Sets the log level until the next call or until the process exits. */
  readonly setLogLevel: (level: LogLevel) => void;
  /** This node's alarms, from all components. */
  readonly alarms: Alarms;
};
