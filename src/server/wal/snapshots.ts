import { crc32 } from 'node:zlib';
import { assert, ClusterError, limits, type NodeId } from '../../base/index.ts';
import type { Position, SnapshotMeta } from '../../core/raft/index.ts';
import type {
  Disk,
  DiskFile,
  Logger,
  SnapshotSink,
  SnapshotSource,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import { keepForPeople } from './damaged.ts';
import { checksumOf } from './envelope.ts';
import type { LogExtent } from './extent.ts';
import { viewOf } from './fields.ts';
import { createFile } from './files.ts';
import { evidencePath, isEvidenceName, names, snapshotPartPath, snapshotPath } from './layout.ts';
import {
  encodeSnapshotHeader,
  encodeSnapshotTrailer,
  pieceBytes,
  pieceSeed,
  readLayout,
} from './snapshot-format.ts';
import type { HeldSnapshot, SnapshotList } from './snapshot-list.ts';
import { snapshotSource } from './snapshot-source.ts';

/** Syncing a snapshot in steps lets the log use the disk in between. */
const syncEveryBytes = 4 * 1024 * 1024;

export type SnapshotParts = {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly nodeId: NodeId;
  /** The extent of the durable log. */
  readonly extent: LogExtent;
};

/** The snapshots of one data directory. */
export class Snapshots implements SnapshotStore {
  readonly #parts: SnapshotParts;
  /** In ascending order of index. */
  #held: HeldSnapshot[];
  #writing = false;
  #damaged: HeldSnapshot | null = null;
  /** The path of the most recently finished snapshot. */
  #latest = '';

  constructor(parts: SnapshotParts, { held }: SnapshotList) {
    this.#parts = parts;
    this.#held = [...held];
  }

  get held(): readonly HeldSnapshot[] {
    return this.#held;
  }

  /** Moves corrupt snapshots to the `damaged` directory, so that they are never read or sent. */
  async clear({ damaged }: SnapshotList): Promise<void> {
    const { disk, logger } = this.#parts;
    for (const { path, error } of damaged) {
      logger.error({ ...error.damage, kept: names.damaged }, 'snapshot is damaged');
      await keepForPeople(disk, path);
    }
  }

  async begin(meta: SnapshotMeta): Promise<SnapshotSink> {
    assert(!this.#writing, 'only one snapshot may be written at a time');
    this.#writing = true;
    const file = await this.#parts.disk
      .remove(snapshotPartPath)
      .then(() => this.#create(snapshotPartPath, meta))
      .catch((error: unknown) => {
        this.#writing = false;
        throw error;
      });
    const abort = async () => {
      if (!this.#writing) return;
      this.#writing = false;
      await file.abort();
    };
    const finish = async () => {
      assert(this.#writing, 'a snapshot must be finished only once');
      const confirmed = this.#parts.extent.holds(meta);
      await file.finish(confirmed);
      await this.#publish(meta, confirmed);
      this.#writing = false;
    };
    return { write: (bytes) => file.write(bytes), finish, abort };
  }

  /**
   * Saves a diverged state in snapshot format in the `damaged` directory. The node never reads it
   * back.
   */
  async setAside(meta: SnapshotMeta): Promise<SnapshotSink | null> {
    const { disk } = this.#parts;
    await disk.makeFolder(names.damaged);
    const kept = (await disk.list(names.damaged)).filter(isEvidenceName);
    const path = evidencePath(meta.index, meta.term);
    if (kept.length >= limits.evidenceMax || (await disk.exists(path))) return null;
    const file = await this.#create(path, meta);
    const finish = async () => {
      await file.finish(false);
      await disk.syncFolder(names.damaged);
    };
    return { write: (bytes) => file.write(bytes), finish, abort: () => file.abort() };
  }

  async #create(path: string, meta: SnapshotMeta): Promise<SnapshotFile> {
    const { disk, nodeId } = this.#parts;
    const file = await createFile(disk, path);
    return new SnapshotFile(disk, path, file, encodeSnapshotHeader(nodeId, meta));
  }

  /** Stops serving a corrupt snapshot until the next one replaces it. */
  markDamaged(path: string): void {
    for (const held of this.#held) if (held.path === path) this.#damaged = held;
  }

  async newest(): Promise<SnapshotSource | null> {
    const { disk } = this.#parts;
    for (;;) {
      const held = this.#held.at(-1);
      if (held === undefined || held === this.#damaged) return null;
      const file = await disk.open(held.path, 'read');
      if (file !== null) {
        const layout = await readLayout(file, held.path).catch(async (error: unknown) => {
          await file.close();
          throw error;
        });
        return snapshotSource(file, held.path, layout);
      }
      // Retry if a newer snapshot replaced the file in the meantime. Otherwise something else
      // deleted it.
      if (this.#held.at(-1) === held) {
        throw new ClusterError(
          'ERR_DISK_FAILED',
          `Cannot open "${held.path}": the file is missing`,
        );
      }
    }
  }

  /** Marks a snapshot as belonging to the log, and removes older ones. */
  async confirm(position: Position): Promise<void> {
    for (const held of this.#held) {
      if (held.meta.index === position.index && held.meta.term === position.term)
        held.confirmed = true;
    }
    await this.#prune();
  }

  /** Confirms snapshots that were finished before their last entry became durable locally. */
  async confirmHeld(): Promise<void> {
    for (const held of this.#held) {
      if (held.confirmed || !this.#parts.extent.holds(held.meta)) continue;
      held.confirmed = true;
    }
    await this.#prune();
  }

  /** Removes snapshots that do not belong to the log. */
  async drop(unwanted: readonly HeldSnapshot[]): Promise<void> {
    if (unwanted.length === 0) return;
    const { disk } = this.#parts;
    this.#held = this.#held.filter((held) => !unwanted.includes(held));
    for (const { path } of unwanted) await disk.remove(path);
    await disk.syncFolder(names.snapshots);
  }

  async #publish(meta: SnapshotMeta, confirmed: boolean): Promise<void> {
    const { disk, logger } = this.#parts;
    const path = snapshotPath(meta.index, meta.term);
    await disk.rename(snapshotPartPath, path);
    await disk.syncFolder(names.snapshots);
    this.#held = this.#held.filter((held) => held.path !== path);
    this.#latest = path;
    this.#held.push({ path, meta, confirmed });
    this.#held.sort((a, b) => a.meta.index - b.meta.index || a.meta.term - b.meta.term);
    logger.debug({ index: meta.index, term: meta.term }, 'snapshot is durable');
    await this.#prune();
  }

  /**
   * Retains the latest confirmed snapshot and the most recently finished unconfirmed one. A
   * snapshot from the leader is only valid once the log has been restarted from it. Until then,
   * recovery needs the previous one.
   */
  async #prune(): Promise<void> {
    const keep = this.#held.findLast((held) => held.confirmed);
    const waits = (held: HeldSnapshot) => !held.confirmed && held.path === this.#latest;
    await this.drop(
      this.#held.filter((held) => held !== keep && !(waits(held) && isAfter(held, keep))),
    );
  }
}

const isAfter = (held: HeldSnapshot, keep: HeldSnapshot | undefined): boolean =>
  keep === undefined || held.meta.index > keep.meta.index;

/** Writes a snapshot file: the header, chunks with their checksums, and the trailer. */
class SnapshotFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #header: Uint8Array;
  readonly #seed: number;
  readonly #piece = new Uint8Array(pieceBytes + 4);
  #filled = 0;
  #number = 0;
  #bodyBytes = 0;
  #at = 0;
  #unsynced = 0;

  constructor(disk: Disk, path: string, file: DiskFile, header: Uint8Array) {
    this.#disk = disk;
    this.#path = path;
    this.#file = file;
    this.#header = header;
    this.#seed = checksumOf(header);
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length; ) {
      const count = Math.min(bytes.length - from, pieceBytes - this.#filled);
      this.#piece.set(bytes.subarray(from, from + count), this.#filled);
      this.#filled += count;
      from += count;
      if (this.#filled === pieceBytes) await this.#endPiece();
    }
  }

  async finish(confirmed: boolean): Promise<void> {
    if (this.#filled > 0) await this.#endPiece();
    const trailer = encodeSnapshotTrailer(this.#bodyBytes, confirmed, this.#seed);
    await this.#put(trailer);
    await this.#file.sync();
    await this.#file.close();
  }

  async abort(): Promise<void> {
    await this.#file.close();
    await this.#disk.remove(this.#path);
  }

  async #endPiece(): Promise<void> {
    const body = this.#piece.subarray(0, this.#filled);
    const sum = crc32(body, pieceSeed(this.#seed, this.#number));
    viewOf(this.#piece).setUint32(this.#filled, sum, true);
    const stored = this.#piece.subarray(0, this.#filled + 4);
    this.#bodyBytes += this.#filled;
    this.#number++;
    await this.#put(stored);
    this.#filled = 0;
    if (this.#unsynced < syncEveryBytes) return;
    this.#unsynced = 0;
    await this.#file.sync();
  }

  async #put(bytes: Uint8Array): Promise<void> {
    const parts = this.#at === 0 ? [this.#header, bytes] : [bytes];
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    await this.#file.write(this.#at, parts);
    this.#at += length;
    this.#unsynced += length;
  }
}
