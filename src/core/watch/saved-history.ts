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
  changeTagsVersion,
  eventFiles,
  type File,
  noAuthorship,
  StoredEvent,
  StoredFile,
  type TreeState,
} from '../tree/index.ts';
import type { EtcdCommit } from './etcd-timeline.ts';
import { estimateRetainedEvent, type History, type SavedHistory } from './history.ts';
import { TagReader, TagWriter } from './saved-tags.ts';

const blockKinds = { events: 1, start: 2, etcdCommits: 3 } as const;
/** Added to the kind of a block whose records end with a tag. Releases up to 0.4.0 cannot read those. */
const tagsFlag = 0x10;
const eventKinds = ['set', 'delete', 'nop'] as const;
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
  const hasTags = history.current.behaviourVersion >= changeTagsVersion;
  const createBlock: BlockFactory = (kind, revision, files, writeRecords) => ({
    files,
    encode: () => {
      writer.clear();
      writer.byte(blockKinds[kind] | (hasTags ? tagsFlag : 0));
      writer.varint(revision);
      writeRecords(writer, new AuthorWriter(), hasTags ? new TagWriter() : null);
      return writer.toBytes();
    },
  });
  yield* listCommitBlocks(history, end.etcdRevision, createBlock);
  yield* listEventBlocks(history, end.revision, bytesMax, createBlock);
}

type BlockFactory = (
  kind: keyof typeof blockKinds,
  latestRevision: number,
  files: readonly File[],
  writeRecords: (writer: ByteWriter, authors: AuthorWriter, tags: TagWriter | null) => void,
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
        tags?.write(writer, commit.tag);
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
  let [revision, bytes] = [latest, 0];
  let startSeconds = 0;
  while (revision > history.startRevision && startSeconds === 0) {
    const events: StoredEvent[] = [];
    const [first, endBytes] = [revision, bytes + blockBytes];
    while (revision > history.startRevision && startSeconds === 0 && bytes < endBytes) {
      const event = history.eventAt(revision--);
      if (!(event instanceof StoredEvent)) return;
      bytes += estimateRetainedEvent(event);
      if (bytes <= bytesMax) events.push(event);
      else startSeconds = event.wallSeconds;
    }
    const files = events.flatMap((event) => eventFiles(event, true));
    const sources = events.map((event) => history.sourceAt(event.revision));
    yield createBlock('events', first, files, (writer, authors, tags) => {
      for (const [i, event] of events.entries()) {
        writeEvent(writer, authors, event);
        tags?.writeSource(writer, sources[i], event.revision);
      }
    });
  }
  yield createBlock('start', revision, [], (writer) =>
    writer.varint(startSeconds || history.startSeconds),
  );
}

function writeEvent(writer: ByteWriter, authors: AuthorWriter, event: StoredEvent): void {
  writer.byte(eventKinds.indexOf(event.kind));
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
  startSeconds = 0;
  readonly etcdTimeline = { commits: [] as EtcdCommit[], lastMixedRevision: 0 };
  readonly #end: HistoryEnd;
  readonly #expiredSeconds: number;
  readonly #reader = new ByteReader((reason) => {
    throw new ClusterError('ERR_DISK_CORRUPT', `invalid block: ${reason}`);
  });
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
    const reader = this.#reader;
    for (let revision = latest; reader.remainingBytes > 0; revision--) {
      const kind = eventKinds[reader.byte()] ?? reader.fail('unknown event');
      const [path, authorship] = [reader.text() as Path, this.#readAuthorship()];
      const [file, previous] = [this.#readFile(block), this.#readFile(block)];
      const source = this.#tags?.readSource(reader, revision);
      const expected = this.#end.revision - this.events.length;
      // A crash may have prevented the snapshot for which these events were saved.
      if (revision > expected) continue;
      if (revision < Math.max(1, expected)) return false;
      const event = new StoredEvent(kind, path, revision as Revision, file, previous, authorship);
      this.#bytesLeft -= estimateRetainedEvent(event);
      if (this.#bytesLeft < 0 || (event.by !== null && event.wallSeconds < this.#expiredSeconds)) {
        this.startSeconds = event.wallSeconds;
        return false;
      }
      this.events.push(event);
      this.sources.push(source);
    }
    return true;
  }

  #readFile(block: Uint8Array): File | null {
    const reader = this.#reader;
    const changed = reader.varint() as Revision;
    if (changed === 0) return null;
    const [created, lease] = [reader.varint() as Revision, reader.varint() as LeaseId];
    const { by, wallSeconds } = this.#readAuthorship();
    const body = block.subarray(reader.skip(reader.varint()), reader.offset);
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
