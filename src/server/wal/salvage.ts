// Skips corruption in a range that a snapshot covers. No data is lost if the records after it can
// be verified.
import { logIndex, term } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { ReadableFile } from '../../io/interfaces/index.ts';
import { CorruptError } from './corrupt.ts';
import { commitKind, entryKind, restartKind, truncateKind } from './record.ts';
import { Replay } from './replay.ts';
import type { ChainEnd, Mark, Scanner, StrayRecord } from './scanner.ts';
import { readRing } from './segment.ts';
import type { Segment } from './segments.ts';

export type Salvage = {
  readonly replay: Replay;
  readonly end: ChainEnd;
  /** The offset at which reading resumed. */
  readonly resumedAt: number;
};

/** The positions covered by intact snapshots. */
export type Cover = {
  /**
   * The latest snapshot whose position was in the log when it was finished. Has index 0 if there is
   * none.
   */
  readonly through: Position;
  /**
   * Complete snapshots received from a leader. Each is valid only if the log has a restart record
   * for it.
   */
  readonly waiting: readonly Position[];
};

/**
 * A point from which the checksum chain can be followed, and the last log position at that point.
 */
type Resumption = { readonly start: Mark; readonly position: Position; readonly base: Position };

/**
 * Resumes reading after a break in the checksum chain. It resumes after the last intact record that
 * leaves the log at or before a snapshot's position or restarts it from a snapshot, or at the entry
 * that follows a snapshot. The snapshot covers everything before that point, and all later entries
 * come after it. Returns `null` if there is no such point, or if neither the ring nor the next
 * segment confirms the chain.
 *
 * A stored value cannot be mistaken for a record. Record checksums are seeded from the segment
 * header, which no value contains, and the chain must match a checksum written elsewhere in the
 * same sync.
 */
export async function salvage(
  file: ReadableFile,
  scanner: Scanner,
  segment: Segment,
  chainEnd: ChainEnd,
  cover: Cover,
  next: Segment | null,
): Promise<Salvage | null> {
  const { through, waiting } = cover;
  if (through.index === 0 && waiting.length === 0) return null;
  const ring = await readRing(file, segment.seed);
  const { mark, broken } = chainEnd;
  if (broken === null && next === null && ring.every(({ sync }) => sync <= mark.sync)) return null;
  let last: Resumption | null = null;
  for await (const record of scanner.strays(mark.offset, mark.sync + 1)) {
    last = resumption(record, segment, cover) ?? last;
  }
  if (last === null) return null;
  const { start, position, base } = last;
  const isKnown = (at: Mark): boolean =>
    ring.some(({ sync, checksum }) => sync === at.sync && checksum === at.chain);
  const replay = new Replay(position, base, logIndex(Math.max(position.index, through.index)));
  let proven = isKnown(start);
  try {
    const end = await scanner.chain(start, (records, at) => {
      for (const record of records) replay.take(record, segment.path);
      proven ||= isKnown(at);
    });
    proven ||=
      next !== null &&
      next.header.previousSync === end.mark.sync &&
      next.header.previousChecksum === end.mark.chain;
    return proven ? { replay, end, resumedAt: start.offset } : null;
  } catch (error) {
    // The following records contradict this starting point, so it is not valid.
    if (error instanceof CorruptError) return null;
    throw error;
  }
}

function resumption(
  record: StrayRecord,
  { header }: Segment,
  { through, waiting }: Cover,
): Resumption | null {
  const { kind, index, term: of, sync, checksum, previous } = record;
  const after: Mark = {
    offset: record.end,
    sync: kind === commitKind ? sync : sync - 1,
    chain: checksum,
  };
  if (kind === entryKind && index === through.index + 1) {
    const before: Mark = { offset: record.at, sync: sync - 1, chain: previous };
    return { start: before, position: through, base: header.base };
  }
  const position = endWith(record);
  if (kind === restartKind && waiting.some((one) => one.index === index && one.term === of)) {
    return { start: after, position, base: position };
  }
  if (position.index > through.index) return null;
  if (position.index === through.index && position.term !== through.term) return null;
  return { start: after, position, base: kind === restartKind ? position : header.base };
}

/** Returns the last log position after this record is applied. */
const endWith = ({ kind, index, term: of }: StrayRecord): Position => ({
  index: logIndex(kind === truncateKind ? Math.max(0, index - 1) : index),
  term: term(of),
});
