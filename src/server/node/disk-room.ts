import { limits } from '../../base/index.ts';
import type { Room } from '../../io/interfaces/index.ts';
import type { Common } from './common.ts';
import type { SnapshotWriter } from './snapshot-writer.ts';

export type DiskRoomParts = Common & { readonly snapshotWriter: SnapshotWriter };

/** On a full disk, a snapshot is worth writing once it would cover this many log bytes. */
const worthBytes = 1024 * 1024;

/**
 * Polls the free space on this node's disk. A leader with a full disk transfers leadership to a
 * voter that has space. If no voter takes over, it rejects writes that add data but still accepts
 * deletes. A node with a full disk ignores leadership transfers to itself.
 */
export class DiskRoom {
  readonly #parts: DiskRoomParts;
  #room: Room = { isFull: false, freeBytes: null };
  #looking: Promise<void> | null = null;
  #lookAtMs: number;
  #handOverAtMs = 0;
  #handingOver = false;
  /** True if no voter has taken over since the disk filled up. */
  #isAlone = false;
  #stopped = false;

  constructor(parts: DiskRoomParts) {
    this.#parts = parts;
    this.#lookAtMs = parts.clock.now() + limits.diskLookMs;
  }

  get isFull(): boolean {
    return this.#room.isFull || (this.#parts.log.upkeep?.isFull() ?? false);
  }

  /**
   * True if the leader's disk is full and no other voter could take over. Until that is known,
   * writes wait.
   */
  get refusesGrowth(): boolean {
    return this.isFull && this.#isAlone;
  }

  tick(nowMs: number): void {
    const { upkeep } = this.#parts.log;
    if (upkeep === undefined || this.#stopped) return;
    if (nowMs < this.#lookAtMs || this.#looking !== null) return;
    this.#lookAtMs = nowMs + limits.diskLookMs;
    this.#looking = upkeep
      .look()
      .then((room) => this.#found(room))
      .catch((error: unknown) => {
        if (!this.#stopped) this.#parts.owner.failed(error);
      })
      .finally(() => {
        this.#looking = null;
      });
  }

  /** Stops polling, and resolves when the running check has finished. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#looking;
  }

  #found(room: Room): void {
    if (this.#stopped) return;
    const { logger, clock, core, snapshotWriter } = this.#parts;
    const wasFull = this.#room.isFull;
    this.#room = room;
    const { isFull, freeBytes } = room;
    if (isFull && !wasFull) {
      const advice =
        'writes are rejected while this node is leader and no other voter can take over; free disk space or delete files';
      logger.error({ freeBytes, lowBytes: limits.diskLowBytes, advice }, 'disk is full');
    } else if (wasFull && !isFull) {
      logger.info({ freeBytes }, 'disk has free space again');
      this.#handOverAtMs = 0;
      this.#isAlone = false;
    }
    snapshotWriter.tend();
    if (!isFull) return;
    if (snapshotWriter.coverableBytes >= worthBytes) snapshotWriter.shorten();
    if (core.role !== 'leader') {
      this.#isAlone = false;
      this.#handOverAtMs = 0;
    }
    if (core.role !== 'leader' || clock.now() < this.#handOverAtMs || this.#handingOver) return;
    this.#handOverAtMs = clock.now() + limits.diskTransferMs;
    this.#handingOver = true;
    void this.#handOver().finally(() => {
      this.#handingOver = false;
    });
  }

  /** Tries each voter in turn. A voter whose disk is also full ignores the transfer. */
  async #handOver(): Promise<void> {
    const { id, logger, core, owner } = this.#parts;
    for (const to of core.membership.voters) {
      if (to === id || this.#stopped || !this.isFull || core.role !== 'leader') continue;
      try {
        await owner.transferLeadership(to);
        logger.info({ to }, 'transferred leadership because the disk is full');
        this.#isAlone = false;
        return;
      } catch (error) {
        logger.debug({ to, error: String(error) }, 'leadership transfer failed');
      }
    }
    this.#isAlone = this.isFull && core.role === 'leader';
  }
}
