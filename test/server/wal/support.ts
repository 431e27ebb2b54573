import { createDiskError } from '../../../sim/disk/failure.ts';
import {
  clusterTime,
  decodeUtf8,
  logIndex,
  type Membership,
  type NodeId,
  nodeId,
  soleMembership,
  term,
  utf8,
} from '../../../src/base/index.ts';
import type {
  Entry,
  HardState,
  PersistRequest,
  Position,
  SnapshotMeta,
} from '../../../src/core/raft/index.ts';
import type {
  Disk,
  Logger,
  SnapshotSource,
  SnapshotStore,
} from '../../../src/io/interfaces/index.ts';
import { type Identity, openWal, type Wal } from '../../../src/server/wal/index.ts';
import { type MemoryDisk, memoryDisk } from '../../support/memory-disk.ts';

export const me: NodeId = nodeId('NODEAAAAAAAAAAAA');
export const other: NodeId = nodeId('NODEBBBBBBBBBBBB');
export const identity: Identity = {
  nodeId: me,
  lineage: null,
  clusterName: 'test',
  behaviourVersion: 0,
};
export const membership: Membership = soleMembership(me, '127.0.0.1:8046');

/** The minimum segment size, so that tests cross segment boundaries. */
export const small = {
  segmentBytes: 16 * 1024,
  firstSegmentBytes: 16 * 1024,
  reserveBytes: 16 * 1024,
  readableBytes: 0,
};

export const at = (index: number, of: number): Position => ({
  index: logIndex(index),
  term: term(of),
});

export const entry = (index: number, of: number, text: string): Entry => ({
  index: logIndex(index),
  term: term(of),
  time: clusterTime(index),
  kind: 'command',
  bytes: utf8(text),
});

export const textIn = (entry: Entry): string =>
  entry.kind === 'command' ? decodeUtf8(entry.bytes) : entry.kind;

export const metaAt = (index: number, of: number): SnapshotMeta => ({
  ...at(index, of),
  time: clusterTime(index),
  membership,
  membershipAt: at(1, 1),
});

export const makeHardState = (of: number, votedFor: NodeId | null = null): HardState => ({
  term: term(of),
  votedFor,
});

/**
 * Builds a save from the given fields. `before` is the last log position, for a save that does not
 * change it.
 */
export function persist(
  given: Partial<PersistRequest> & { readonly before?: Position },
): PersistRequest {
  const { before, ...parts } = given;
  const entries = given.entries ?? [];
  const end = entries.at(-1) ?? given.snapshot ?? before ?? at(0, 0);
  return {
    snapshot: null,
    hardState: null,
    truncateFrom: null,
    entries,
    lastPosition: { index: end.index, term: end.term },
    ...parts,
  };
}

export type LoggedLine = { readonly level: string; readonly message: string };

/** Returns a logger that records levels and messages, but not fields. */
export function recordingLogger(): Logger & { readonly told: LoggedLine[] } {
  const told: LoggedLine[] = [];
  const at = (level: string) => (_: unknown, message: string) => {
    told.push({ level, message });
  };
  const logger = { told, error: at('error'), info: at('info'), debug: at('debug') };
  return { ...logger, child: () => ({ ...logger, child: () => recordingLogger() }) };
}

export async function open(
  disk: Disk,
  options: Partial<typeof small> = small,
  logger: Logger = recordingLogger(),
): Promise<Wal> {
  return openWal({ disk, logger, options });
}

/** Creates a node's data directory and recovers it. */
export async function createWal(disk: Disk, options: Partial<typeof small> = small): Promise<Wal> {
  const wal = await open(disk, options);
  await wal.initialiseDirectory(identity);
  await wal.recover();
  return wal;
}

/** Like `createWal`, on a new in-memory disk. */
export async function createMemoryWal(): Promise<{ disk: MemoryDisk; wal: Wal }> {
  const disk = memoryDisk();
  return { disk, wal: await createWal(disk) };
}

export async function writeSnapshot(
  snapshots: SnapshotStore,
  meta: SnapshotMeta,
  body: Uint8Array,
  chunkBytes = 100_000,
): Promise<void> {
  const sink = await snapshots.begin(meta);
  for (let i = 0; i < body.length; i += chunkBytes)
    await sink.write(body.subarray(i, i + chunkBytes));
  await sink.finish();
}

export async function readAll(source: SnapshotSource, step = 70_000): Promise<Uint8Array> {
  const bytes = new Uint8Array(source.sizeBytes);
  for (let i = 0; i < bytes.length; i += step) bytes.set(await source.read(i, step), i);
  return bytes;
}

/** Makes reads of the byte range [from, to) of a file fail with EIO. */
export function makeUnreadable(
  disk: MemoryDisk,
  unreadable: string,
  from = 0,
  to = Number.POSITIVE_INFINITY,
): void {
  const { open } = disk;
  disk.open = async (path, how) => {
    const file = await open(path, how);
    if (file === null || path !== unreadable) return file;
    const read = async (position: number, length: number) => {
      if (position < to && position + length > from)
        throw createDiskError('read', unreadable, 'EIO');
      return file.read(position, length);
    };
    return { ...file, read };
  };
}

export const nextLoopIteration = (): Promise<void> =>
  new Promise((resolve) => setImmediate(resolve));
