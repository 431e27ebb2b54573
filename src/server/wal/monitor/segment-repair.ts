import { type LogIndex, logIndex } from '../../../base/index.ts';
import type { Disk, ReadableFile } from '../../../io/interfaces/index.ts';
import { describeChange, findChange } from '../files.ts';
import { toDataView } from '../format/fields.ts';
import { headerBytes, recordsOffset } from '../format/layout.ts';
import { recordHeaderBytes } from '../format/record.ts';
import { decodeHeader, decodeNextMarker } from '../format/segment-header.ts';
import type { OldSegments } from '../old-segments.ts';
import type { Damage } from '../recovery/corrupt.ts';
import type { SyncMark } from '../recovery/segment-scanner.ts';
import { listSegmentNumbers, type Segment } from '../segments.ts';
import type { FileCheck } from './file-monitor.ts';

export type SegmentRepairDeps = {
  readonly disk: Disk;
  readonly oldSegments: OldSegments;
  /** In log order. The last one is the active segment, which ends at `lastSyncMark`. */
  readonly segments: () => readonly Segment[];
  readonly lastSyncMark: () => SyncMark;
  /** Continues the log in a new segment if `segment` is still active and there is space. */
  readonly close: (segment: Segment) => Promise<void>;
  readonly requestSnapshot: (through: LogIndex) => void;
};

/** Makes damaged segments unnecessary: closes them, has a snapshot cover them, and removes them. */
export class SegmentRepair {
  readonly #deps: SegmentRepairDeps;
  readonly #damaged = new WeakMap<Segment, Damage>();
  /** An older copy that was written over a segment lacks this sync, although later ones reach it. */
  readonly #checkedMarks = new WeakMap<Segment, SyncMark>();

  constructor(deps: SegmentRepairDeps) {
    this.#deps = deps;
  }

  markDamaged(segment: Segment, damage: Damage): void {
    this.#damaged.set(segment, damage);
  }

  readonly check: FileCheck = async (report) => {
    const { close, disk, oldSegments, requestSnapshot, segments } = this.#deps;
    const old = [...oldSegments.segments];
    const numbers = new Set(old.length === 0 ? [] : await listSegmentNumbers(disk));
    for (const segment of old)
      if (!numbers.has(segment.header.segmentNumber))
        this.markDamaged(segment, describeChange(segment.path, 'no file'));
    for (const segment of [...segments()]) {
      const damage = this.#damaged.get(segment) ?? (await this.#findChange(segment));
      if (damage !== null) this.markDamaged(segment, damage);
    }
    // A compaction may have removed some of those files meanwhile.
    for (const segment of [...oldSegments.segments, ...segments()]) {
      const damage = this.#damaged.get(segment);
      if (damage === undefined) continue;
      report(damage);
      await close(segment);
    }
    await this.removeCovered();
    const last = segments().findLastIndex((segment) => this.#damaged.has(segment));
    if (last < 0 || last === segments().length - 1) return;
    const ends = segments()
      .slice(0, last + 2)
      .map(({ header }) => header.previousPosition.index);
    requestSnapshot(logIndex(Math.max(1, ...ends)));
  };

  /** Removes the damaged segments that a snapshot covers, and all before them. */
  async removeCovered(): Promise<void> {
    const { oldSegments } = this.#deps;
    const last = oldSegments.segments.findLast((segment) => this.#damaged.has(segment));
    if (last !== undefined) await oldSegments.removeThrough(last);
  }

  #findChange(segment: Segment): Promise<Damage | null> {
    const { disk, lastSyncMark, segments } = this.#deps;
    const earlier = this.#checkedMarks.get(segment);
    const end = segment === segments().at(-1) ? lastSyncMark() : undefined;
    if (end !== undefined) this.#checkedMarks.set(segment, end);
    return findChange(disk, segment.path, segment.fileBytes, async (file) => {
      const block = await file.read(0, headerBytes);
      const decoded = decodeHeader(block);
      if (typeof decoded === 'string' || decoded.checksumSeed !== segment.checksumSeed)
        return false;
      if (earlier !== undefined && earlier !== end && !(await hasSync(file, earlier))) return false;
      // The marker is the last write to a closed segment.
      return end === undefined ? decodeNextMarker(block) !== null : hasSync(file, end);
    });
  }
}

/** A sync ends with a commit record, which has no body and starts with its checksum. */
async function hasSync(file: ReadableFile, { offset, chainChecksum }: SyncMark): Promise<boolean> {
  if (offset === recordsOffset) return true;
  const bytes = await file.read(offset - recordHeaderBytes, recordHeaderBytes);
  return (
    bytes.length === recordHeaderBytes && toDataView(bytes).getUint32(0, true) === chainChecksum
  );
}
