import { limits } from '../../../base/index.ts';
import type { DiskSpace } from '../../../io/interfaces/index.ts';
import type { CommonDeps } from '../common.ts';
import type { SnapshotWriter } from '../snapshots/writer.ts';

export type DiskSpaceMonitorDeps = CommonDeps & {
  readonly snapshotWriter: SnapshotWriter;
  readonly snapshotReceiver: { readonly awaitedDiskBytes: number };
};

/** On a full disk, a snapshot is worth writing once it would cover this many log bytes. */
const snapshotBytesMin = 1024 * 1024;

/**
 * Polls the free space on this node's disk. A leader with a full disk transfers leadership to a
 * voter that has space. If no voter takes over, it rejects writes that add data but still accepts
 * deletes. A node with a full disk ignores leadership transfers to itself.
 */
export class DiskSpaceMonitor {
  readonly #deps: DiskSpaceMonitorDeps;
  #space: DiskSpace = { isFull: false, freeBytes: null };
  #checking: Promise<void> | null = null;
  #checkAtMs: number;
  #nextLeadershipTransferAtMs = 0;
  #isTransferringLeadership = false;
  /** True if no other voter has taken over leadership since the disk filled up. */
  #haveAllLeadershipTransfersFailed = false;
  #isStopped = false;

  constructor(deps: DiskSpaceMonitorDeps) {
    this.#deps = deps;
    this.#checkAtMs = deps.clock.now() + limits.diskCheckMs;
  }

  get isFull(): boolean {
    return this.#space.isFull || (this.#deps.log.diskMaintenance?.isFull() ?? false);
  }

  /** The result of the latest check. */
  get space(): DiskSpace {
    return this.#space;
  }

  get isShort(): boolean {
    return this.isFull || this.#space.isShort === true;
  }

  /**
   * True if the leader's disk is full and no other voter could take over. Until that is known,
   * writes wait.
   */
  get refusesGrowth(): boolean {
    return this.isFull && this.#haveAllLeadershipTransfersFailed;
  }

  checkSpaceIfDue(nowMs: number): void {
    const { diskMaintenance } = this.#deps.log;
    if (diskMaintenance === undefined || this.#isStopped) return;
    if (nowMs < this.#checkAtMs || this.#checking !== null) return;
    this.#checkAtMs = nowMs + limits.diskCheckMs;
    this.#checking = diskMaintenance
      .checkSpaceAndRefillReserve(this.#deps.snapshotReceiver.awaitedDiskBytes)
      .then((space) => this.#onChecked(space))
      .catch((error: unknown) => {
        if (!this.#isStopped) this.#deps.owner.onFatalError(error);
      })
      .finally(() => {
        this.#checking = null;
      });
  }

  /** For a node that does not write yet, and so would not notice that its directory is gone. */
  stopNodeIfDiskFailed(): void {
    const failure = this.#deps.log.diskMaintenance?.getFailure() ?? null;
    if (failure !== null && !this.#isStopped) this.#deps.owner.onFatalError(failure);
  }

  /** Stops polling, and resolves when the running check has finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#checking;
  }

  #onChecked(space: DiskSpace): void {
    if (this.#isStopped) return;
    const { logger, clock, raft, snapshotWriter } = this.#deps;
    const wasFull = this.#space.isFull;
    this.#space = space;
    const { isFull, freeBytes, neededBytes = null } = space;
    if (isFull && !wasFull) {
      const advice =
        'writes are rejected while this node is leader and no other voter can take over; free disk space or delete files';
      logger.error({ freeBytes, neededBytes, advice }, 'disk is full');
    } else if (wasFull && !isFull) {
      logger.info({ freeBytes }, 'disk has free space again');
      this.#nextLeadershipTransferAtMs = 0;
      this.#haveAllLeadershipTransfersFailed = false;
    }
    snapshotWriter.writeIfRequested();
    if (!isFull) return;
    if (snapshotWriter.appliedLogTailBytes >= snapshotBytesMin)
      snapshotWriter.requestLogCompaction();
    if (raft.role !== 'leader') {
      this.#haveAllLeadershipTransfersFailed = false;
      this.#nextLeadershipTransferAtMs = 0;
    }
    if (
      raft.role !== 'leader' ||
      clock.now() < this.#nextLeadershipTransferAtMs ||
      this.#isTransferringLeadership
    )
      return;
    this.#nextLeadershipTransferAtMs = clock.now() + limits.diskTransferMs;
    this.#isTransferringLeadership = true;
    void this.#transferLeadership().finally(() => {
      this.#isTransferringLeadership = false;
    });
  }

  /** Tries each voter in turn. A voter whose disk is also full ignores the transfer. */
  async #transferLeadership(): Promise<void> {
    const { id, logger, raft, owner } = this.#deps;
    for (const to of raft.membership.voters) {
      if (to === id || this.#isStopped || !this.isFull || raft.role !== 'leader') continue;
      try {
        await owner.transferLeadership(to);
        logger.info({ to }, 'transferred leadership because the disk is full');
        this.#haveAllLeadershipTransfersFailed = false;
        return;
      } catch (error) {
        logger.debug({ to, error: String(error) }, 'leadership transfer failed');
      }
    }
    this.#haveAllLeadershipTransfersFailed = this.isFull && raft.role === 'leader';
  }
}
