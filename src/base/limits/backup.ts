// Limits of backups and their object stores.
import { mib } from './units.ts';

export const backupLimits = {
  /**
   * Two timeouts for a backup store that makes no progress. After the first, the request is no
   * longer retried and the store counts as unreachable. After the second, a single attempt is
   * aborted.
   */
  storeCallMs: 30_000,
  storeTryMs: 10_000,
  /**
   * Progress cannot be observed for bytes in socket buffers (at most `storeBufferedBytesMax`) or in a file system
   * call. They extend the timeout as if they moved at this rate, 256 kbit/s.
   */
  storeBytesPerMs: 32,
  storeBufferedBytesMax: 8 * mib,
  storeTriesMax: 6,
  /** How long a repeated upload waits for `100 Continue` before it sends its body anyway, as in the AWS CLI. */
  storeContinueMs: 1000,
  /**
   * The largest object of a backup, which a server must accept: `backupIncrementBytesMax`, one more
   * response of `frameBytesMax`, and the envelope.
   */
  storeUploadBytesMax: 25 * mib,
  /** Redirects followed in one attempt of an S3 request. More cause ERR_STORE_REFUSED. */
  storeRedirectsMax: 5,
  /** The range of the exponential backoff between attempts. */
  storeRetryMsMin: 100,
  storeRetryMsMax: 5000,
  /**
   * The size of a store response other than an object: a listing, an error or credentials. A larger
   * one counts as truncated.
   */
  storeResponseBytesMax: 8 * mib,
  /** Names requested per bucket listing, which is the S3 maximum. */
  storePageNames: 1000,
  /** Concurrent object deletions. */
  storeDeletesMax: 16,
  /** How often a standby copier verifies that it may write to a bucket, while it may. */
  storeWriteCheckMs: 3_600_000,
  /** An idle connection is closed after this long, so that none outlasts an attempt that times out. */
  storeIdleConnectionMs: 4000,
  /** The timeout for fetching credentials, and that for a `credential_process` on a terminal. */
  storeCredentialsMs: 10_000,
  storeCredentialsPromptMs: 120_000,
  /** Credentials are renewed this long before they expire, at most once in the second period. */
  storeRenewMs: 300_000,
  storeRenewRetryMs: 10_000,
  /**
   * Concurrent file system calls to a backup directory; further ones wait. A hung call occupies one
   * of the four threads that the WAL also needs.
   */
  storeDirectoryCallsMax: 2,
  /**
   * Partial files that a crashed process left in a backup directory are deleted after this long.
   */
  storePartialFileAgeMs: 86_400_000,
  /** Members that differ in `--backup-keep` for this long raise an alarm. A rolling restart takes less. */
  backupKeepDiffersMs: 1_800_000,
  /** The uncompressed size of one backup object. Larger data is split into several objects. */
  backupObjectBytesMax: 64 * mib,
  /**
   * The total size of the entries in one incremental backup. This bounds the memory of the backup
   * copier and how much a restore reads at once.
   */
  backupIncrementBytesMax: 16 * mib,
  /** The values that a search of the backup passes to the node in one iteration of its event loop. */
  backupSearchBatchBytes: mib / 4,
  /** A search process that has not accepted its request after this long is killed. */
  backupSearchStartMs: 60_000,
  /** Pairs of cluster time and wall-clock time that a copier retains. Older ones are dropped. */
  backupClocksMax: 4096,
  /** How often a standby copier polls, and how long without an upload before it takes over. */
  backupStandbyPollMs: 3000,
  backupTakeoverMs: 10_000,
  /** An alarm is raised if the backup is failing and lags behind the commits by this long. */
  backupBehindMs: 60_000,
  /**
   * A backup written within `backupFreshMs` may belong to a running cluster, which must not be
   * replaced. A claim on the next epoch is valid for `backupClaimMs`.
   */
  backupFreshMs: 300_000,
  backupClaimMs: 300_000,
  /**
   * The data that `doozer backup put` reads into memory before writing. More is rejected and must
   * be restored in parts.
   */
  backupPutBytesMax: 256 * mib,
  /**
   * How often backup copiers maintain the store, and the age at which incremental backups are
   * merged. The active copier waits twice as long, so that a standby copier can do the work.
   */
  backupMaintenanceMs: 3_600_000,
  /**
   * The delay before a newly started backup copier first checks whether the store needs
   * maintenance.
   */
  backupFirstCheckMs: 60_000,
  /**
   * A full copy is made when the last one reaches this age, or when the increments after it exceed
   * both this size and the size of that copy.
   */
  backupFullMs: 86_400_000,
  backupFullBytesMin: 64 * mib,
  /**
   * An alarm is raised if the backup has new data and has not been verified by a restore for this
   * long.
   */
  backupUnverifiedMs: 129_600_000,
  /**
   * Obsolete objects are deleted only after this long, because a reader may still be using them.
   */
  backupGraceMs: 86_400_000,
  /**
   * Increments are deleted this long after being merged. A reader that misses them uses the merged
   * object.
   */
  backupMergedGraceMs: 7_200_000,
  /**
   * How often a backup copier checks whether another node has claimed the cluster's next epoch, and
   * how long `doozerd restore --replace` waits for the running cluster to object.
   */
  backupCheckMs: 1000,
  backupObjectionWaitMs: 2500,
  /**
   * The default of `--restore-wait`: how long an automatic restore waits for an objection. It
   * covers a restart of all members, and is as long as a cluster waits for a member by default.
   */
  backupRestoreWaitMs: 60_000,
  /**
   * How often a backup copier verifies the store's marker object and both ends of the stored
   * log, as long as no request fails.
   */
  backupStoreCheckMs: 30_000,
  /** How long entries that only record lease deadlines or a node's progress may wait for an upload. */
  backupCheckpointsMs: 60_000,
  /** A copier process that has not reported for this long counts as failing. */
  backupReportTimeoutMs: 5000,
  /**
   * After a report from another member's backup copier, a member without a backup store assumes for
   * this long that the cluster is backed up. During that time, its replies with keys of the form
   * `short` also wait for the backup.
   */
  backupPeerMs: 60_000,
  /**
   * A reply with unique keys of the form `short` is delayed until the allocation is backed up.
   * After `backupKeysWaitMs` the request is rejected, and after `backupKeysAlarmMs` an alarm is
   * raised.
   */
  backupKeysWaitMs: 3000,
  backupKeysAlarmMs: 2000,
  /** How long after its first contact with a leader a restarted node holds keys for copiers that are still starting. */
  backupFirstComparisonMs: 20_000,
  /** How long issued `number` and `short` keys may wait for an upload, whatever the interval. */
  backupKeysUploadMs: 2000,
  /** How often an idle copier checks whether another cluster has continued its log. */
  backupContinuationCheckMs: 6000,
  /** How long a stopping node waits for its last writes to be backed up. */
  backupFlushMs: 5000,
  /** The part of that time in which it leaves the upload to another node that is copying. */
  backupPeerFlushMs: 2500,
  /** The range of the exponential backoff after a store failure. */
  backupRetryMsMin: 500,
  backupRetryMsMax: 30_000,
} as const;
