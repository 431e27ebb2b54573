import { limits } from '../../base/index.ts';
import type { Room } from '../../io/interfaces/index.ts';
import type { Common } from './common.ts';
import type { SnapshotWriter } from './snapshot-writer.ts';

export type DiskRoomParts = Common & { readonly snapshotWriter: SnapshotWriter };

/** Log bytes since the last snapshot that are worth another one when the disk is full. */
const worthBytes = 1024 * 1024;

/**
 * Knows whether this node's disk is full, from looking at it now and then. A leader with a full disk
 * hands over to a voter with room, if one takes it; if none does it refuses what grows, and takes
 * deletes. A full node takes over from nobody who hands over.
 */
export class DiskRoom {
  readonly #parts: DiskRoomParts;
  #room: Room = { isFull: false, freeBytes: null };
  #looking: Promise<void> | null = null;
  #lookAtMs: number;
  #handOverAtMs = 0;
  #handingOver = false;
  /** Nobody took over since the disk is full. */
  #isAlone = false;
  #stopped = false;

  constructor(parts: DiskRoomParts) {
    this.#parts = parts;
    this.#lookAtMs = parts.clock.now() + limits.diskLookMs;
  }

  get isFull(): boolean {
    return this.#room.isFull || (this.#parts.log.upkeep?.isFull() ?? false);
  }

  /** A leader has no room, and nobody who has: until that is known writes wait. */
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

  /** Resolves when nothing is looked at any more. */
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
        'sets are refused while this node leads and nobody else can; make room on the disk, or delete files';
      logger.error({ freeBytes, lowBytes: limits.diskLowBytes, advice }, 'disk is full');
    } else if (wasFull && !isFull) {
      logger.info({ freeBytes }, 'disk has room again');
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

  /** One voter after the other is asked; one that has no room either does not answer. */
  async #handOver(): Promise<void> {
    const { id, logger, core, owner } = this.#parts;
    for (const to of core.membership.voters) {
      if (to === id || this.#stopped || !this.isFull || core.role !== 'leader') continue;
      try {
        await owner.transferLeadership(to);
        logger.info({ to }, 'leadership was handed over: the disk here is full');
        this.#isAlone = false;
        return;
      } catch (error) {
        logger.debug({ to, error: String(error) }, 'leadership was not taken over');
      }
    }
    this.#isAlone = this.isFull && core.role === 'leader';
  }
}
