import {
  anyIndex,
  assert,
  type BootNumber,
  bootNumber,
  limits,
  logIndex,
  must,
  noBytes,
  noTerm,
  type Term,
  term as termOf,
} from '../../base/index.ts';
import type { Position, SnapshotMeta } from '../../core/raft/index.ts';
import type {
  BootHistoryStore,
  Clock,
  ClockStore,
  Disk,
  DiskLock,
  Logger,
  LogStore,
  RecoveredState,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import type { KnownStarts, RevertRecord } from '../../protocol/index.ts';
import { ValueFiles, type ValueOptions, Values, valueDefaults } from '../values/index.ts';
import { openClockFile } from './clock-file.ts';
import { encodeConflict, readConflict, type StoredConflict } from './conflict.ts';
import { openExisting, syncSubdirectory, writeAtomically } from './files.ts';
import { clearForRestore, rejectForeignFiles } from './foreign.ts';
import {
  dataDirNames,
  partialSegmentPath,
  segmentBytesMin,
  snapshotPartPath,
  takeoverMarkerPath,
} from './format/layout.ts';
import { createHardState, type HardStateFile, openHardState } from './hard-state.ts';
import { Headroom } from './headroom.ts';
import { HistoryFile } from './history-file.ts';
import { encodeIdentity, type Identity, readIdentity } from './identity.ts';
import { IntentFile } from './intent.ts';
import { type ContinuedData, recordContinuedCopy } from './leftovers.ts';
import { DiskLog } from './log.ts';
import { FileMonitor } from './monitor/file-monitor.ts';
import { SmallFiles } from './monitor/small-files.ts';
import { corruptError } from './recovery/corrupt.ts';
import { type ExaminedDataDir, examineDataDir, readLatestMembership } from './recovery/examine.ts';
import { rebuildLostFiles } from './recovery/rebuild.ts';
import type { ScannedLog } from './recovery/recovery.ts';
import { repairLog } from './recovery/repair.ts';
import { finishTailRewrite, rewriteTail } from './recovery/rewrite-tail.ts';
import { rebuiltIndex } from './recovery/start-rules.ts';
import {
  clearRejoinNote,
  moveDataAside,
  type RejoinNote,
  readRejoinNote,
  writeRejoinNote,
} from './rejoin.ts';
import { SeedVote } from './seed-vote.ts';
import { createFirstSegment, writeNextMarker } from './segments.ts';
import { DiskSnapshotStore } from './snapshots.ts';
import {
  encodeBootHistory,
  readBootHistory,
  readRevertRecord,
  wrapRevertRecord,
} from './starts.ts';
import { freeSpaceForSmallFiles, retryWithSpace } from './startup-space.ts';
import { finishTakeover } from './takeover.ts';
import {
  beginSettingLogAside,
  finishSettingLogAside,
  markUnmerged,
  rejectUnfinishedMove,
} from './unmerged.ts';
import { wasDataDirUsed } from './used.ts';

export type WalOptions = ValueOptions & {
  /** The maximum segment size, at least 16 KiB. */
  readonly segmentBytes: number;
  /** The size of the first segment. Later ones double until they reach `segmentBytes`. */
  readonly firstSegmentBytes: number;
  /** See `limits.largeSyncBytes`. */
  readonly largeSyncBytes: number;
  /** Space reserved for a full disk, which also sets the size of the headroom. 0 disables both. */
  readonly reserveBytes: number;
  /**
   * The maximum total size of the segments retained only for log readers. They also never use more
   * than a tenth of the available space.
   */
  readonly readableBytes: number;
  /** The pause between two verifications of the log and the snapshot. */
  readonly scrubIntervalMs: number;
};

export const walDefaults: WalOptions = {
  ...valueDefaults,
  segmentBytes: limits.segmentBytes,
  firstSegmentBytes: 1024 * 1024,
  largeSyncBytes: limits.largeSyncBytes,
  reserveBytes: limits.diskReserveBytes,
  scrubIntervalMs: limits.scrubPassIntervalMs,
  readableBytes: limits.logReadableBytes,
};

export type WalDeps = {
  readonly disk: Disk;
  readonly logger: Logger;
  /** Paces the background scrubber, which is disabled without a clock. */
  readonly clock?: Clock;
  readonly options?: Partial<WalOptions>;
  /** Opens the directory for a restore. It must be empty or contain only an interrupted restore. */
  readonly isRestore?: boolean;
  /** Replaces lost files, at the cost of their data. Only a new epoch may follow. */
  readonly rebuildsLostFiles?: boolean;
};

/**
 * Locks the data directory and opens it. Call `recover` before using the log.
 *
 * @throws ERR_LOCKED, ERR_DISK_CORRUPT, ERR_DISK_FAILED
 */
export async function openWal(deps: WalDeps): Promise<Wal> {
  const lock = await retryWithSpace(deps.disk, () =>
    deps.disk.lock(dataDirNames.lock, takeoverMarkerPath),
  );
  try {
    const wal = new Wal(deps, lock);
    if (deps.rebuildsLostFiles) {
      await rejectUnfinishedMove(deps.disk);
      await rebuildLostFiles(deps, walDefaults.firstSegmentBytes);
    }
    if (deps.isRestore) await clearForRestore(deps.disk);
    else await wal.loadIdentity();
    await finishTakeover(deps.disk, deps.logger);
    return wal;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/**
 * The data directory of one node. It provides the identity, the rejoin note and, after `recover`,
 * the log, snapshots and values. Calls must not overlap, except for `log.save`, `log.compact`,
 * `log.read`, `snapshots` and `values`.
 */
export class Wal {
  readonly intent: IntentFile;
  readonly history: HistoryFile;
  readonly #smallFiles: SmallFiles;
  #monitor: FileMonitor | null = null;
  readonly #disk: Disk;
  readonly #headroom: Headroom | null;
  readonly #logger: Logger;
  readonly #options: WalOptions;
  readonly #clock: Clock | null;
  readonly #lock: DiskLock;
  readonly #isForNewEpoch: boolean;
  #identity: Identity | null = null;
  #values: Values | null = null;
  #openStores: { readonly log: DiskLog; readonly snapshots: DiskSnapshotStore } | null = null;

  constructor(deps: WalDeps, lock: DiskLock) {
    const options = { ...walDefaults, ...deps.options };
    const { disk, logger, clock = null } = deps;
    const fileBytes = Math.ceil(options.reserveBytes / 8);
    this.#headroom =
      disk.isCopyOnWrite && fileBytes > 0 ? new Headroom({ disk, logger, clock, fileBytes }) : null;
    this.#disk = this.#headroom?.disk ?? disk;
    this.intent = new IntentFile(this.#disk);
    this.history = new HistoryFile(this.#disk);
    this.#smallFiles = new SmallFiles(this.#disk);
    this.#logger = logger;
    const { segmentBytes, firstSegmentBytes } = options;
    assert(
      segmentBytes >= segmentBytesMin,
      `a segment must have at least ${segmentBytesMin} bytes`,
    );
    this.#clock = clock;
    this.#options = {
      ...options,
      firstSegmentBytes: Math.min(firstSegmentBytes, segmentBytes),
    };
    this.#lock = lock;
    this.#isForNewEpoch = deps.rebuildsLostFiles ?? false;
  }

  async loadIdentity(): Promise<void> {
    this.#identity = await readIdentity(this.#disk);
    if (this.#identity === null) await rejectForeignFiles(this.#disk);
  }

  /** `null` if no node owns the directory yet. */
  get identity(): Identity | null {
    return this.#identity;
  }

  /** Returns true if a node has run here but its identity is missing. */
  async wasUsedWithoutIdentity(): Promise<boolean> {
    return this.#identity === null && (await wasDataDirUsed(this.#disk));
  }

  isReplica(): Promise<boolean> {
    return this.#disk.exists(dataDirNames.replica);
  }

  /** Durably marks or unmarks the directory as belonging to a replica. */
  async setReplica(isReplica: boolean): Promise<void> {
    if (isReplica) return writeAtomically(this.#disk, dataDirNames.replica, noBytes);
    await this.#disk.remove(dataDirNames.replica);
    await this.#disk.syncDirectory('');
  }

  /**
   * Durably assigns the directory to a node. Must complete before that node sends anything. The
   * identity is written last, so after a crash the directory has no owner and the next call starts
   * over.
   */
  async initialiseDirectory(identity: Identity): Promise<void> {
    assert(this.#identity === null, 'the directory must not already have an identity');
    await this.#headroom?.beginStart();
    await this.#clearInterruptedFirstStart();
    const disk = this.#disk;
    await disk.makeDirectory(dataDirNames.log);
    await disk.makeDirectory(dataDirNames.snapshots);
    await createHardState(disk, identity.nodeId);
    // The new directory entries must be durable before the identity file is.
    await disk.syncDirectory('');
    const origin: Position = { index: logIndex(0), term: noTerm };
    const { firstSegmentBytes } = this.#options;
    const createSegment = () =>
      createFirstSegment({ disk, logger: this.#logger }, identity, origin, firstSegmentBytes);
    await (this.#headroom?.retryForStart(createSegment) ?? createSegment());
    await this.#writeIdentity(identity);
    this.#headroom?.endStart();
    this.#identity = identity;
  }

  /**
   * Durably updates the identity. The node id cannot change, and a known lineage cannot be cleared.
   */
  async updateIdentity(change: Partial<Omit<Identity, 'nodeId'>>): Promise<void> {
    const identity = { ...this.#requireIdentity(), ...change };
    assert(
      this.#requireIdentity().lineage === null || identity.lineage !== null,
      'a known lineage must not be cleared',
    );
    await this.#writeIdentity(identity);
    this.#identity = identity;
  }

  /**
   * Reads the log and snapshots, repairs the effects of a crash, and durably increments the boot
   * number. `approve` may throw to reject the directory before anything is removed from it.
   *
   * @param loadedBytesMax  leaves committed entries beyond about this size on disk. Default: none.
   */
  async recover(
    approve?: (found: ExaminedDataDir) => void,
    loadedBytesMax?: number,
  ): Promise<RecoveredState> {
    assert(this.#openStores === null, 'an open log must not be recovered again');
    const identity = this.#requireIdentity();
    const disk = this.#disk;
    await (this.#headroom?.beginStart() ?? freeSpaceForSmallFiles(disk));
    // File contents and directory entries may exist only in the page cache (see `rewrite-tail.ts`).
    await this.#writeIdentity(identity);
    const { firstSegmentBytes } = this.#options;
    await finishSettingLogAside({ disk, logger: this.#logger }, identity, firstSegmentBytes);
    for (const directory of [dataDirNames.log, dataDirNames.snapshots])
      await syncSubdirectory(disk, directory);
    await finishTailRewrite(disk);
    for (const tempPath of [partialSegmentPath, snapshotPartPath]) await disk.remove(tempPath);
    // The data stays in use, as when an operator has put a copy back.
    await disk.remove(dataDirNames.unmerged);
    const hardState = await openHardState(disk, identity.nodeId);
    const found = await examineDataDir(disk, identity, hardState.state, { loadedBytesMax })
      .then((examined) => {
        approve?.(examined);
        return examined;
      })
      .catch(async (error: unknown) => {
        await hardState.close();
        throw error;
      });
    const { scannedLog, snapshot, replayThrough, entries, commitIndex, suspect } = found;
    const { nodeId } = identity;
    const { extent } = scannedLog.replay;
    const values = new Values(await ValueFiles.open(disk, this.#options));
    this.#values = values;
    const deps = { disk, logger: this.#logger, nodeId, extent, values };
    const snapshots = new DiskSnapshotStore(deps, found.snapshots);
    // After a crash between saving a snapshot and saving the hard state, the snapshot may have the
    // higher term. No vote was cast in that term.
    const raised = snapshot.term > hardState.state.term;
    const term = raised ? snapshot.term : hardState.state.term;
    const votedFor = raised ? null : hardState.state.votedFor;
    const boot = bootNumber(hardState.state.boot + 1);
    await hardState.save({ term, votedFor, boot, suspect });
    logRecoveryFindings(this.#logger, found);
    await repairLog(disk, scannedLog, this.#isForNewEpoch);
    await this.#rewriteNextSegmentMarker(scannedLog);
    await rewriteTail(disk, scannedLog);
    await snapshots.removeSnapshots(found.unrelatedSnapshots);
    await snapshots.moveDamagedAside(found.snapshots);
    this.#headroom?.endStart();
    await this.#openLog(scannedLog, hardState, snapshots, snapshot);
    const end = entries.at(-1) ?? snapshot;
    this.#logger.info(
      {
        boot,
        term,
        snapshotIndex: snapshot.index,
        lastIndex: end.index,
        entries: end.index - snapshot.index,
      },
      'log recovered',
    );
    return {
      hardState: { term, votedFor },
      bootNumber: boot,
      snapshot,
      ...(replayThrough && { replayThrough }),
      entries,
      ...(commitIndex && { commitIndex }),
      suspect,
    };
  }

  /**
   * Durably records this start in the boot history, after `recover`. The 16-character `nonce`
   * distinguishes it from a start on a copy of the directory.
   */
  async recordBoot(boot: BootNumber, nonce: string): Promise<BootHistoryStore> {
    const { nodeId } = this.#requireIdentity();
    const { ownStarts, latestStartByPeer } = await readBootHistory(this.#disk, nodeId);
    const loadedHistory = {
      ownStarts: [...ownStarts, { boot, nonce, beats: 0 }].slice(-limits.startsKept),
      latestStartByPeer,
    };
    const save = (known: KnownStarts) =>
      this.#smallFiles.write(dataDirNames.starts, encodeBootHistory(nodeId, known));
    const saveLoaded = () => save(loadedHistory);
    await (this.#headroom?.retryForStart(saveLoaded) ?? saveLoaded());
    const loadedReverts = await this.readReverts();
    return { loadedHistory, save, loadedReverts, saveReverts: (it) => this.#saveReverts(it) };
  }

  /**
   * Prepares to continue on a reverted data directory. The node's votes and
   * acknowledgements up to the end of `term` are unknown. The next start therefore gets a boot
   * number above all `known` ones, votes only in later terms, and assumes that its log may lack
   * acknowledged entries.
   */
  async resumeAfterRevert(term: Term, known: KnownStarts, reverts: RevertRecord): Promise<void> {
    await this.#close();
    const { nodeId } = this.#requireIdentity();
    await retryWithSpace(this.#disk, () => this.#saveReverts(reverts));
    const hardState = await openHardState(this.#disk, nodeId);
    try {
      const boots = [hardState.state.boot, ...known.ownStarts.map(({ boot }) => boot)];
      await hardState.save({
        term: termOf(term + 1),
        votedFor: null,
        boot: bootNumber(Math.max(...boots)),
        suspect: { index: anyIndex, term },
      });
    } finally {
      await hardState.close();
    }
    // Write the boot history last. It stops peers from detecting that the directory is reverted, so
    // the log must already be marked as possibly incomplete.
    await this.#smallFiles.write(dataDirNames.starts, encodeBootHistory(nodeId, known));
  }

  /**
   * Makes the next `recover` move the log and the state to `aside/`, and continue with an empty log.
   * Call after `resumeAfterRevert`, which records that the node lacks entries.
   */
  async setLogAside(note: RejoinNote): Promise<void> {
    assert(note.nodeId === this.#requireIdentity().nodeId, 'the node must keep its id');
    // The note comes first, because it keeps an empty node from bootstrapping a cluster.
    await this.writeRejoinNote(note);
    await beginSettingLogAside(this.#disk);
  }

  /** Call before the data is set aside, if it may have acknowledged writes that the cluster lacks. */
  async markUnmerged(): Promise<void> {
    await this.#close();
    await markUnmerged(this.#disk);
  }

  /** Repairs files that are removed or damaged from now on. Call after `recover`. */
  async monitorFiles(
    clock: Clock,
    onOverdue: (paths: readonly string[] | null) => void,
  ): Promise<void> {
    const { log } = this.#requireOpen();
    const { replica, rejoin, conflict, reverts } = dataDirNames;
    for (const name of [replica, rejoin, conflict, reverts]) await this.#smallFiles.adopt(name);
    this.#monitor = new FileMonitor({
      clock,
      logger: this.#logger,
      lock: this.#lock,
      checks: [this.#smallFiles.check, ...log.fileChecks],
      onOverdue,
      hasDiskFailed: () => log.hasFailed,
      onDiskError: log.fail,
    });
    this.#monitor.start();
  }

  /**
   * Returns the files that remain damaged. Call before the node stops, because a repair may need a
   * snapshot of its state.
   */
  async finishRepairs(): Promise<string[]> {
    return (await this.#monitor?.settle()) ?? [];
  }

  openSeedVote(seeds: readonly string[]): Promise<SeedVote> {
    return SeedVote.open(this.#disk, seeds, this.#smallFiles);
  }

  openClock(): Promise<ClockStore> {
    return openClockFile(this.#disk, this.#smallFiles);
  }

  readReverts(): Promise<RevertRecord> {
    return readRevertRecord(this.#disk);
  }

  /** A new epoch is a deliberate choice of one history. */
  async clearReverts(): Promise<void> {
    await this.#disk.remove(dataDirNames.reverts);
    await this.#disk.syncDirectory('');
  }

  readConflict(): Promise<StoredConflict | null> {
    return readConflict(this.#disk, this.#requireIdentity());
  }

  /** Durably records a conflict, or removes the record. */
  async saveConflict(conflict: StoredConflict | null): Promise<void> {
    const file = dataDirNames.conflict;
    if (conflict !== null) return this.#smallFiles.write(file, encodeConflict(conflict));
    await this.#smallFiles.release(file);
    if (!(await this.#disk.exists(file))) return;
    await this.#disk.remove(file);
    await this.#disk.syncDirectory('');
  }

  /** Call it before saving the first state of another cluster. */
  leaveCluster(): Promise<void> {
    return this.#requireOpen().log.leaveCluster();
  }

  get log(): LogStore {
    return this.#requireOpen().log;
  }

  get snapshots(): SnapshotStore {
    return this.#requireOpen().snapshots;
  }

  get values(): Values {
    return must(this.#values, 'the log must be recovered before its values are used');
  }

  readRejoinNote(): Promise<RejoinNote | null> {
    return readRejoinNote(this.#disk);
  }

  /** Closes the log, because the node's data is about to be set aside. */
  async writeRejoinNote(note: RejoinNote): Promise<void> {
    await this.#smallFiles.release(dataDirNames.rejoin);
    await this.#close();
    await retryWithSpace(this.#disk, () => writeRejoinNote(this.#disk, note));
  }

  async clearRejoinNote(): Promise<void> {
    await this.#smallFiles.release(dataDirNames.rejoin);
    return clearRejoinNote(this.#disk);
  }

  /**
   * Returns the addresses of other members that can still be read from the directory. They are only
   * hints.
   */
  async readMemberAddresses(): Promise<string[]> {
    const { nodeId } = this.#requireIdentity();
    const { membership } = await readLatestMembership(this.#disk, this.#requireIdentity());
    return [...membership.addresses].filter(([id]) => id !== nodeId).map(([, address]) => address);
  }

  /**
   * Moves all data into a new numbered subdirectory. Afterwards the directory has no owner.
   *
   * @param continued  given if the cluster's log is known to continue this node's committed entries.
   */
  async moveDataAside(continued?: ContinuedData): Promise<void> {
    await this.#close();
    await moveDataAside(this.#disk);
    if (continued) await recordContinuedCopy(this.#disk, this.#logger, continued);
    this.#identity = null;
  }

  /** Closes the log and releases the lock. Idempotent. */
  async stop(): Promise<void> {
    await this.#close();
    await this.#lock.release();
  }

  #saveReverts(record: RevertRecord): Promise<void> {
    return this.#smallFiles.write(dataDirNames.reverts, wrapRevertRecord(record));
  }

  #writeIdentity(identity: Identity): Promise<void> {
    return this.#smallFiles.write(dataDirNames.identity, encodeIdentity(identity));
  }

  async #close(): Promise<void> {
    this.#headroom?.endStart();
    await this.#monitor?.stop();
    this.#monitor = null;
    await this.#openStores?.log.stop();
    this.#openStores = null;
    await this.#values?.stop();
    this.#values = null;
  }

  #requireIdentity(): Identity {
    assert(this.#identity !== null, 'the directory must have an identity before it is used');
    return this.#identity;
  }

  #requireOpen(): { readonly log: DiskLog; readonly snapshots: DiskSnapshotStore } {
    assert(this.#openStores !== null, 'the log must be recovered before it is used');
    return this.#openStores;
  }

  async #openLog(
    image: ScannedLog,
    hardState: HardStateFile,
    snapshots: DiskSnapshotStore,
    snapshot: SnapshotMeta,
  ): Promise<void> {
    const { lastSegment, truncatedTo, replay } = image;
    const file = await openExisting(this.#disk, lastSegment.path, 'write');
    const deps = {
      disk: this.#disk,
      headroom: this.#headroom,
      logger: this.#logger,
      clock: this.#clock,
      hardState,
      snapshots,
      history: this.history,
      values: this.values,
      lineage: () => this.#identity?.lineage ?? null,
      ...this.#options,
    };
    const log = new DiskLog(deps, image, file, await file.size());
    this.#openStores = { log, snapshots };
    if (!replay.extent.contains(snapshot)) await log.restartAfter(snapshot);
    else if (truncatedTo !== null) await log.redoTruncation(truncatedTo);
    await snapshots.confirmBelongsToLog(snapshot);
    assert(
      replay.extent.lastPosition.index >= snapshot.index,
      'D1: the log must reach its snapshot',
    );
  }

  /**
   * Rewrites the previous segment's marker that names the last segment, because a crash may have
   * left it unwritten.
   */
  async #rewriteNextSegmentMarker({ segments }: ScannedLog): Promise<void> {
    const [before, last] = segments.slice(-2);
    if (before === undefined || last === undefined) return;
    const { segmentNumber } = last.header;
    const lowestEndIndex =
      before.nextMarker?.segmentNumber === segmentNumber ? before.nextMarker.lowestEndIndex : null;
    await writeNextMarker(this.#disk, before.path, { segmentNumber, lowestEndIndex });
  }

  /** Removes the leftovers of a first start that was interrupted before it wrote the identity. */
  async #clearInterruptedFirstStart(): Promise<void> {
    const disk = this.#disk;
    if (await this.wasUsedWithoutIdentity()) {
      throw corruptError({
        file: dataDirNames.identity,
        offset: 0,
        expected: 'the identity of the node that wrote this log',
        found: 'no file',
      });
    }
    for (const name of [dataDirNames.hardState, dataDirNames.log, dataDirNames.snapshots])
      await disk.remove(name);
    await disk.syncDirectory('');
  }
}

function logRecoveryFindings(logger: Logger, { scannedLog, suspect }: ExaminedDataDir): void {
  const { nonZeroEndOffset, lastSegment, lastSyncMark, snapshotCoveredDamage, damage } = scannedLog;
  for (const { resumeOffset, ...location } of snapshotCoveredDamage) {
    const fields = { ...location, ...(resumeOffset !== null && { goodFrom: resumeOffset }) };
    logger.error(fields, 'log is damaged in a range covered by a snapshot: nothing is lost');
  }
  const isLost = scannedLog.suspect !== null && suspect !== null;
  if (isLost && damage !== null) {
    const fields = { ...damage, copies: dataDirNames.damaged };
    logger.error(fields, 'log is damaged: durable entries cannot be read');
  } else if (damage !== null) {
    logger.error(
      { ...damage, copies: dataDirNames.damaged },
      'log is damaged, but its end is known from other records',
    );
  } else if (nonZeroEndOffset > lastSyncMark.offset) {
    const fields = {
      file: lastSegment.path,
      offset: lastSyncMark.offset,
      bytes: nonZeroEndOffset - lastSyncMark.offset,
    };
    logger.info(fields, 'torn end of the log was truncated');
  }
  if (suspect === null || suspect.index === rebuiltIndex) return;
  const fields = { suspectIndex: suspect.index, suspectTerm: suspect.term };
  logger.error(fields, 'node is suspect until its log catches up to the lost entries');
}
