// Encodes the history before a snapshot as a series of blocks (docs/internals/wal-format.md). The
// latest changes come first, so any leading part of the series is a valid, shorter history.
import { ClusterError, type LeaseId, type Revision, type WriteSource } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import {
  AuthorReader,
  type Authorship,
  AuthorWriter,
  ByteReader,
  ByteWriter,
  eventFiles,
  type File,
  noAuthorship,
  SlabAllocator,
  StoredEvent,
  StoredFile,
  type TreeState,
} from '../tree/index.ts';
import { type BusyGap, BusyGaps, type SourcedEvent } from './busy-gaps.ts';
import type { EtcdCommit } from './etcd-timeline.ts';
import { estimateRetainedEvent, type History, type SavedHistory } from './history.ts';
import { TagReader, TagWriter } from './saved-tags.ts';

const blockKinds = {
  events: 1,
  start: 2,
  etcdCommits: 3,
  sparseEvents: 4,
  sparseEventsWithGaps: 5,
} as const;
/** Added to the kind of a block whose records end with a tag. Only early releases omitted it. */
const tagsFlag = 0x10;
const eventKinds = ['set', 'delete', 'nop'] as const;
/** Added to the kind of a routine event. */
const routineFlag = 0x10;
/** A block ends at either size, so that encoding it takes about a millisecond. */
const blockBytes = 512 * 1024;
const blockRecordsMax = 4096;

/** The revisions of the snapshot at which a saved history ends. */
export type HistoryEnd = { readonly revision: number; readonly etcdRevision: number };

/** `encode` needs the bodies of `files` in memory. */
export type HistoryBlock = { readonly files: readonly File[]; readonly encode: () => Uint8Array };

/** Yields the blocks. The history may change between two of them. */
export function* listHistoryBlocks(
  history: History,
  end: HistoryEnd,
  bytesMax: number,
): Generator<HistoryBlock, void> {
  const writer = new ByteWriter();
  const createBlock: BlockFactory = (kind, revision, files, writeRecords) => ({
    files,
    encode: () => {
      writer.clear();
      writer.byte(blockKinds[kind] | tagsFlag);
      writer.varint(revision);
      writeRecords(writer, new AuthorWriter(), new TagWriter());
      return writer.toBytes();
    },
  });
  yield* listCommitBlocks(history, end.etcdRevision, createBlock);
  yield* listEventBlocks(history, end.revision, bytesMax, createBlock);
}

type EventRecord = SourcedEvent & { readonly isRoutine: boolean };

type BlockFactory = (
  kind: keyof typeof blockKinds,
  latestRevision: number,
  files: readonly File[],
  writeRecords: (writer: ByteWriter, authors: AuthorWriter, tags: TagWriter) => void,
) => HistoryBlock;

function* listCommitBlocks(
  { etcdTimeline }: History,
  latest: number,
  createBlock: BlockFactory,
): Generator<HistoryBlock, void> {
  for (let revision = latest; etcdTimeline.at(revision) !== null; revision -= blockRecordsMax) {
    yield createBlock('etcdCommits', revision, [], (writer, authors, tags) => {
      writer.varint(etcdTimeline.lastMixedRevision);
      for (let at = revision; at > revision - blockRecordsMax; at--) {
        const commit = etcdTimeline.at(at);
        if (commit === null) return;
        writer.varint(commit.treeRevision);
        authors.write(writer, commit);
        tags.write(writer, commit.tag);
      }
    });
  }
}

function* listEventBlocks(
  history: History,
  latest: number,
  bytesMax: number,
  createBlock: BlockFactory,
): Generator<HistoryBlock, void> {
  const { notableBytes } = history;
  let [revision, bytes, droppableBytes] = [latest, 0, 0];
  let isFull = false;
  // The gaps must not take only a part of an entry, so the one that starts here is known to fit.
  let fittingFrom = latest + 1;
  while (revision > history.startRevision && !isFull) {
    const records: EventRecord[] = [];
    const [first, endBytes] = [revision, bytes + blockBytes];
    for (; revision > history.startRevision && bytes < endBytes; revision--) {
      const event = history.eventAt(revision);
      if (!(event instanceof StoredEvent)) return;
      const size = estimateRetainedEvent(event);
      const isRoutine = history.isRoutineAt(revision);
      const isBusy = history.isBusyAt(revision);
      if (isRoutine || isBusy) droppableBytes += size;
      // Unlike in memory, the events of readable revisions count. They must not displace the sparse ones.
      const olderNotableBytes = Math.max(0, notableBytes - (bytes + size - droppableBytes));
      if (revision < fittingFrom) {
        const rest = isBusy ? measureEntryBefore(history, revision) : { count: 0, bytes: 0 };
        isFull =
          bytes + size + rest.bytes + Math.min(droppableBytes + rest.bytes, olderNotableBytes) >
          bytesMax;
        if (isFull) break;
        fittingFrom = revision - rest.count;
      }
      bytes += size;
      records.push({ event, source: history.sourceAt(revision), isRoutine });
    }
    yield createBlock('events', first, listFiles(records), (writer, authors, tags) => {
      for (const { event, isRoutine, source } of records) {
        writeEvent(writer, authors, event, isRoutine);
        tags.writeSource(writer, source, event.revision);
      }
    });
  }
  const startSeconds = findSecondsThrough(history, revision);
  yield createBlock('start', revision, [], (writer) => writer.varint(startSeconds));
  yield* listSparseBlocks(history, revision, bytesMax - bytes, createBlock);
}

/** Measures the events that precede `revision` in its log entry. */
function measureEntryBefore(history: History, revision: number): { count: number; bytes: number } {
  let [count, bytes] = [0, 0];
  for (; history.entryEndAt(revision - count - 1) >= revision; count++) {
    const event = history.eventAt(revision - count - 1);
    if (typeof event !== 'string') bytes += estimateRetainedEvent(event);
  }
  return { count, bytes };
}

/** Returns the time of the last write by a client up to `revision`, or a later one. */
function findSecondsThrough(history: History, revision: number): number {
  for (let at = revision; at > history.startRevision; at--) {
    const seconds = history.findEvent(at)?.wallSeconds ?? 0;
    if (seconds > 0) return seconds;
  }
  return history.startSeconds;
}

/** Each block has all events in a range of revisions, except the routine ones and those in its gaps or an earlier block's. */
function* listSparseBlocks(
  history: History,
  latest: number,
  bytesMax: number,
  createBlock: BlockFactory,
): Generator<HistoryBlock, void> {
  const savedGaps = new Set<BusyGap>();
  for (let [through, bytesLeft] = [latest, bytesMax]; bytesLeft >= 0;) {
    const first = through;
    const { bytes, gaps, records, start, startSeconds } = readSparseRange(
      history,
      first,
      bytesLeft,
      savedGaps,
    );
    if (start >= first) return;
    const kind = gaps.length > 0 ? 'sparseEventsWithGaps' : 'sparseEvents';
    yield createBlock(kind, first, listFiles(records), (writer, authors, tags) => {
      writer.varint(first - start);
      writer.varint(startSeconds);
      if (gaps.length > 0) writer.varint(gaps.length);
      for (const gap of gaps) {
        writer.text(gap.path);
        writer.varint(gap.first);
        writer.varint(gap.last);
      }
      for (const { event, source } of records) {
        writer.varint(first - event.revision);
        writeEvent(writer, authors, event, false);
        tags.writeSource(writer, source, event.revision);
      }
    });
    through = start;
    bytesLeft -= bytes;
  }
}

/** Reads one block's events, from revision `through` back to the one after `start`. Adds its gaps to `savedGaps`. */
function readSparseRange(
  history: History,
  through: number,
  bytesMax: number,
  savedGaps: Set<BusyGap>,
) {
  const { sparse } = history;
  const knownGaps = sparse.listBusyGaps();
  const floor = sparse.startRevision;
  const [records, gaps] = [[] as SourcedEvent[], new BusyGaps()];
  let next = history.findNotableEvent(through);
  let bytes = 0;
  for (let count = 0; count < blockRecordsMax && bytes < blockBytes; count++) {
    if (next === null || next.event.revision <= floor) break;
    const { revision } = next.event;
    const record = history.isBusyAt(revision)
      ? gaps.addEvent(next, history.directoryGapAt(revision))
      : next;
    bytes += record === null ? 0 : estimateRetainedEvent(record.event);
    if (bytes > bytesMax) break;
    if (record !== null) records.push(record);
    next = history.findNotableEvent(revision - 1);
  }
  const start = Math.max(floor, next?.event.revision ?? 0);
  const floorSeconds = sparse.startSeconds;
  const startSeconds = next?.event.revision === start ? next.event.wallSeconds : floorSeconds;
  for (const gap of knownGaps) {
    if (gap.last <= start || gap.first > through || savedGaps.has(gap)) continue;
    savedGaps.add(gap);
    gaps.add({ ...gap, last: Math.min(gap.last, through) });
  }
  return { records, gaps: gaps.list(), bytes, start, startSeconds };
}

const listFiles = (records: readonly SourcedEvent[]): File[] =>
  records.flatMap(({ event }) => eventFiles(event, true));

function writeEvent(
  writer: ByteWriter,
  authors: AuthorWriter,
  event: StoredEvent,
  isRoutine: boolean,
): void {
  writer.byte(eventKinds.indexOf(event.kind) | (isRoutine ? routineFlag : 0));
  writer.text(event.path);
  authors.write(writer, event);
  for (const file of [event.file, event.previousFile]) {
    writer.varint(file?.changed ?? 0);
    if (file === null) continue;
    const { body } = file;
    writer.varint(file.created);
    writer.varint(file.lease);
    authors.write(writer, file);
    writer.varint(body.length);
    writer.raw(body);
  }
}

/** Collects the saved changes that lead up to a state without a gap, and ignores all others. */
export class SavedHistoryDecoder implements SavedHistory {
  readonly events: StoredEvent[] = [];
  readonly sources: (WriteSource | undefined)[] = [];
  readonly routineFlags: boolean[] = [];
  startSeconds = 0;
  sparse: {
    events: SourcedEvent[];
    busyGaps: BusyGap[];
    startRevision: number;
    startSeconds: number;
  } | null = null;
  readonly etcdTimeline = { commits: [] as EtcdCommit[], lastMixedRevision: 0 };
  readonly #end: HistoryEnd;
  readonly #expiredSeconds: number;
  readonly #reader = new ByteReader((reason) => {
    throw new ClusterError('ERR_DISK_CORRUPT', `invalid block: ${reason}`);
  });
  readonly #slabs = new SlabAllocator();
  #authors = new AuthorReader();
  #tags: TagReader | null = null;
  #bytesLeft: number;

  /** @param expiredSeconds  events from before this Unix time are dropped. */
  constructor(state: TreeState, bytesMax: number, expiredSeconds: number) {
    this.#end = toHistoryEnd(state);
    this.#bytesLeft = bytesMax;
    this.#expiredSeconds = expiredSeconds;
  }

  /** Retains `block`. Returns false if no more blocks are needed. @throws ERR_DISK_CORRUPT */
  push(block: Uint8Array): boolean {
    const reader = this.#reader;
    reader.beginRecord(block, 0, block.length);
    this.#authors = new AuthorReader();
    const [flaggedKind, latest] = [reader.byte(), reader.varint()];
    const kind = flaggedKind & ~tagsFlag;
    this.#tags = kind === flaggedKind ? null : new TagReader();
    if (kind === blockKinds.events) return this.#readEvents(block, latest);
    const hasGaps = kind === blockKinds.sparseEventsWithGaps;
    if (hasGaps || kind === blockKinds.sparseEvents)
      return this.#readSparseEvents(block, latest, hasGaps);
    if (kind === blockKinds.etcdCommits) this.#readCommits(latest);
    else if (kind !== blockKinds.start) reader.fail(`unknown kind ${kind}`);
    else if (this.events.length > 0) this.startSeconds = reader.varint();
    return true;
  }

  #readCommits(latest: number): void {
    const { commits } = this.etcdTimeline;
    const { etcdRevision } = this.#end;
    this.etcdTimeline.lastMixedRevision = Math.min(etcdRevision, this.#reader.varint());
    for (let revision = latest; this.#reader.remainingBytes > 0; revision--) {
      const treeRevision = this.#reader.varint();
      const { by, wallSeconds } = this.#readAuthorship();
      const tag = this.#tags?.read(this.#reader);
      if (
        revision > 0 &&
        revision === etcdRevision - commits.length &&
        treeRevision <= this.#end.revision
      )
        commits.push({ treeRevision, by, wallSeconds, tag });
    }
  }

  #readEvents(block: Uint8Array, latest: number): boolean {
    if (this.sparse !== null) return false;
    for (let revision = latest; this.#reader.remainingBytes > 0; revision--) {
      const { event, isRoutine, source } = this.#readEvent(block, revision);
      const expected = this.#end.revision - this.events.length;
      // A crash may have prevented the snapshot for which these events were saved.
      if (revision > expected) continue;
      if (revision < Math.max(1, expected)) return false;
      if (!this.#admit(event)) {
        this.startSeconds = event.wallSeconds;
        return false;
      }
      this.events.push(event);
      this.sources.push(source);
      this.routineFlags.push(isRoutine);
    }
    return true;
  }

  #readSparseEvents(block: Uint8Array, latest: number, hasGaps: boolean): boolean {
    const reader = this.#reader;
    const [start, startSeconds] = [latest - reader.varint(), reader.varint()];
    if (start < 0) reader.fail('invalid range of revisions');
    const startRevision = this.#end.revision - this.events.length;
    this.sparse ??= { events: [], busyGaps: [], startRevision, startSeconds: this.startSeconds };
    const { sparse } = this;
    if (latest < sparse.startRevision) return false;
    for (let count = hasGaps ? reader.varint() : 0; count > 0; count--) {
      const [path, first, last] = [reader.text() as Path, reader.varint(), reader.varint()];
      if (first > last) reader.fail('invalid gap');
      if (first <= startRevision)
        sparse.busyGaps.push({ path, first, last: Math.min(last, startRevision) });
    }
    while (reader.remainingBytes > 0) {
      const revision = latest - reader.varint();
      if (revision <= start) reader.fail('an event is outside its range');
      const { event, source } = this.#readEvent(block, revision);
      if (revision > sparse.startRevision) continue;
      const isAdmitted = this.#admit(event);
      sparse.startRevision = isAdmitted ? revision - 1 : revision;
      sparse.startSeconds = event.wallSeconds;
      if (!isAdmitted) return false;
      sparse.events.push({ event, source });
    }
    if (start <= sparse.startRevision)
      Object.assign(sparse, { startRevision: start, startSeconds });
    return true;
  }

  /** Returns false if the event exceeds the size or the age. */
  #admit(event: StoredEvent): boolean {
    this.#bytesLeft -= estimateRetainedEvent(event);
    return this.#bytesLeft >= 0 && (event.by === null || event.wallSeconds >= this.#expiredSeconds);
  }

  #readEvent(block: Uint8Array, revision: number): EventRecord {
    const reader = this.#reader;
    const flaggedKind = reader.byte();
    const kind = eventKinds[flaggedKind & ~routineFlag] ?? reader.fail('unknown event');
    const isRoutine = (flaggedKind & routineFlag) !== 0;
    const [path, authorship] = [reader.text() as Path, this.#readAuthorship()];
    const [file, previous] = [this.#readFile(block, isRoutine), this.#readFile(block, isRoutine)];
    const source = this.#tags?.readSource(reader, revision);
    const event = new StoredEvent(kind, path, revision as Revision, file, previous, authorship);
    return { event, source, isRoutine };
  }

  #readFile(block: Uint8Array, isRoutine: boolean): File | null {
    const reader = this.#reader;
    const changed = reader.varint() as Revision;
    if (changed === 0) return null;
    const [created, lease] = [reader.varint() as Revision, reader.varint() as LeaseId];
    const { by, wallSeconds } = this.#readAuthorship();
    const [start, end] = [reader.skip(reader.varint()), reader.offset];
    // An event that becomes sparse must not keep the routine ones of its block in memory.
    const body = isRoutine ? block.subarray(start, end) : this.#slabs.copy(block, start, end);
    return new StoredFile(body, created, changed, lease, by, wallSeconds);
  }

  #readAuthorship(): Authorship {
    const by = this.#authors.read(this.#reader);
    return by === null ? noAuthorship : { by, wallSeconds: this.#reader.varint() };
  }
}

export const toHistoryEnd = ({ etcd, revision }: TreeState): HistoryEnd => ({
  revision,
  etcdRevision: etcd?.revision ?? 0,
});
