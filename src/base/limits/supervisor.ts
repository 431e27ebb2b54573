// Limits of `doozer run`: health checks, restarts, output and kept folders.
import { kib, mib } from './units.ts';

export const supervisorLimits = {
  /**
   * The interval between health checks, the shorter interval after a failure, and the timeout of
   * one check.
   */
  checkEveryMs: 2000,
  checkRetryMs: 1000,
  checkTimeoutMs: 2000,
  /**
   * Consecutive failed checks after which an instance is withdrawn, provided that other instances
   * pass.
   */
  checksFailedMax: 3,
  /** Bytes read from a health check response before the connection is closed. */
  checkResponseBytesMax: 16 * kib,
  /** The output of a check command. A command that prints more is killed, and the check fails. */
  checkOutputBytesMax: mib,
  /** The total size of a check's headers, and of a file of them. More is rejected. */
  checkHeadersBytesMax: 32 * kib,
  /** The range of a check's interval and timeout, and its largest threshold. Others are rejected. */
  checkTimeMsMin: 50,
  checkTimeMsMax: 86_400_000,
  checkThresholdMax: 1000,
  /**
   * A program that dies is restarted immediately the first time, and then with exponential backoff.
   * The backoff resets once the program has been healthy for `respawnResetMs`.
   */
  respawnMsMin: 500,
  respawnMsMax: 30_000,
  respawnResetMs: 10_000,
  /** How long a program without a check must run before it gets requests, if its port was in use. */
  takenPortWaitMs: 3000,
  /**
   * A singleton program that is unhealthy for this long is handed over to the next waiting machine.
   */
  runUnhealthyMs: 60_000,
  /** After a handover has failed for lack of a final save, the next waits this long or for a save. */
  runHandoverRetryMs: 600_000,
  /** A machine that has inherited the lock, but has no usable variables, hands over after this long. */
  runVariablesWaitMs: 10_000,
  /** How long machines have to bring their records of a run to a cluster that has replaced theirs. */
  runRecordSettleMs: 10_000,
  /** How often a machine whose options differ from those of the last start compares them again. */
  runOptionsCheckMs: 10_000,
  /** How long a running program retains its lock while its state directory accepts no write. */
  runFrozenMsMax: 60_000,
  /** The default of `--drain`: how long a stop waits for the requests that gateways have in flight. */
  runDrainMs: 15_000,
  /** How long the leftover processes of a dead program have to exit before SIGKILL. */
  runLeftoverGraceMs: 2000,
  /** The size of a program's output file, and how much of its tail is kept when it is truncated. */
  runOutputBytesMax: mib,
  runOutputKeptBytes: 256 * kib,
  /**
   * Output of one stream that is buffered on disk for a slow reader. At the limit, the oldest lines
   * are dropped, with a notice.
   */
  runBacklogBytesMax: 128 * mib,
  /** An incomplete line is buffered up to this length and time, and then printed in parts. */
  runLineBytesMax: mib,
  runLineWaitMs: 1000,
  /**
   * The files of `run --env-from`, the size of one value, and the size of all names and values.
   * Beyond them the program keeps its previous variables. Linux cannot start a program with a
   * variable of 128 KiB, and macOS allows 1 MiB for all variables and arguments.
   */
  runEnvFilesMax: 2000,
  runEnvValueBytesMax: 100 * kib,
  runEnvBytesMax: 512 * kib,
  /** Changes to those files are applied after a pause this long, or at the latest after the maximum. */
  runEnvQuietMs: 1000,
  runEnvDelayMsMax: 30_000,
  /** A program without a health check must run this long with new variables before the next instance gets them. */
  runEnvTrialMs: 5000,
  /** The output lines recorded when a program dies, and the length at which each is truncated. */
  runLinesKept: 10,
  runLineCharactersMax: 300,
  /**
   * Files in a kept directory (a program's directory that the supervisor backs up). A directory
   * with more files is not backed up.
   */
  keptFilesMax: 200_000,
  /**
   * The uncompressed size of a kept directory's file list, which is held in memory. A directory
   * with a larger list is not backed up.
   */
  keptListBytesMax: 128 * mib,
  /**
   * How many milliseconds of changes the supervisor may discard in order to restore a consistent
   * backup of a kept directory instead of the latest backup, or to replace a lost machine whose
   * backups were failing. If more would be lost, the operator must choose.
   */
  keptRollbackMsMax: 300_000,
  /** How many replaced states with unsaved changes are retained besides the latest replaced one. */
  keptUnsavedCopiesMax: 3,
  /** How often a load starts over because the previous machine has saved again. */
  keptReloadsMax: 2,
  /** How long a save that pauses no program may flush files. The next save rereads the rest. */
  keptFlushMs: 5000,
  /** How long the operator's choice of backup stays valid before the supervisor asks again. */
  keptChoiceMs: 600_000,
  /**
   * A kept directory's backup is read back and verified every `keptVerifyMs`. The work is done in
   * steps of `keptVerifyStepMs`, one after each backup.
   */
  keptVerifyMs: 86_400_000,
  keptVerifyStepMs: 5000,
  /**
   * The files of a kept directory are split into chunks of `keptChunkBytes`, which are packed into
   * objects of `keptPackBytes`.
   */
  keptChunkBytes: mib,
  keptPackBytes: 4 * mib,
  /**
   * Existing objects that a new backup of a kept directory may reference. With more, the contents
   * of small objects are uploaded again.
   */
  keptPacksMax: 100,
  /** Concurrent uploads or downloads of objects. */
  keptCallsMax: 4,
  /**
   * The longest that a program is paused while its changes are copied. The rest is copied while it
   * runs.
   */
  runPauseMsMax: 250,
  /**
   * The intervals between backups of a kept directory, and between prunes. An obsolete backup is
   * deleted after one to two prune intervals.
   */
  keptEveryMs: 60_000,
  keptPruneMs: 1_800_000,
  /** The delay after the first failed backup. It doubles, up to `keptEveryMs`. */
  keptSaveRetryMsMin: 5000,
  /** The machine that has the latest data waits this long for the store to confirm that. */
  keptCheckMs: 3000,
  /** The maximum backoff before retrying an unreachable store. */
  keptRetryMsMax: 30_000,
  /**
   * The minimum time for the final backup of a kept directory after its program exits, whatever
   * `--stop-time` is.
   */
  keptFinalSaveMs: 60_000,
  /**
   * The timeout for the command that runs before each backup of a kept directory. If it expires,
   * the command is killed and the backup is skipped.
   */
  keptCommandMs: 600_000,
  /**
   * The timeout for a command that saves or loads all data itself. If it expires, the command is
   * killed and retried.
   */
  keptTransferMs: 21_600_000,
} as const;
