// Reads the files of a stopped node, or of a copy in `aside/`, without modifying anything.
import { ClusterError, must } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  type Glob,
  isBelow,
  type Path,
} from '../../../core/paths/index.ts';
import {
  bodyLength,
  type Event,
  isLoaded,
  type StoredFile,
  walk,
} from '../../../core/tree/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { batchByBytes, isCopyOf } from '../../values/index.ts';
import { readIdentity } from '../identity.ts';
import type { OnEvents } from './apply-log.ts';
import { readBodies } from './aside-values.ts';
import { previewRecovery, type ReplayedLog } from './preview.ts';

export type StoredDataFile = {
  readonly path: Path;
  /** `null` if the value is damaged. */
  readonly body: Uint8Array | null;
  readonly revision: number;
  readonly created: number;
  readonly lease: number;
};

export type LastWrite = {
  readonly kind: 'set' | 'delete';
  readonly path: Path;
  readonly revision: number;
  /** `null` if only a snapshot has the write, or no client made it. */
  readonly wallMs: number | null;
};

const everything = must(compileGlob('/**'), 'the glob /** must compile');

async function replay(disk: Disk, onEvents?: OnEvents): Promise<ReplayedLog> {
  const identity = await readIdentity(disk);
  if (identity !== null) return previewRecovery(disk, identity, onEvents);
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot read "${disk.name}": it is neither a data directory nor a numbered copy in "aside"`,
  );
}

/** Yields the files that match `glob` at the end of the log, in batches and in walk order. */
export async function* walkStoredData(disk: Disk, glob: Glob): AsyncGenerator<StoredDataFile[]> {
  const { state, placeholderPaths } = await replay(disk);
  for (const batch of batchByBytes(walk(state, glob), ({ file }) => bodyLength(file))) {
    const bodies = await readBodies(
      disk,
      batch.map(({ file }) => file),
    );
    yield batch.map(({ path, file }, i) => {
      const body = bodies[i];
      const isIntact =
        body !== undefined &&
        !placeholderPaths.includes(path) &&
        (isLoaded(file) || isCopyOf(file as StoredFile, body));
      const { changed: revision, created, lease } = file;
      return { path, body: isIntact ? body : null, revision, created, lease };
    });
  }
}

/**
 * Returns the last write of each path, in the order of their revisions. It omits the
 * cluster's own files, and the deletions that only a snapshot reflects.
 */
export async function listLastWrites(disk: Disk): Promise<LastWrite[]> {
  const writeByPath = new Map<Path, LastWrite>();
  const record = ({ kind, path, revision, wallSeconds }: Event): void => {
    if (kind !== 'nop')
      writeByPath.set(path, { kind, path, revision, wallMs: wallSeconds * 1000 || null });
  };
  const { state } = await replay(disk, (events) => events.forEach(record));
  for (const { path, file } of walk(state, everything)) {
    if (!writeByPath.has(path))
      writeByPath.set(path, { kind: 'set', path, revision: file.changed, wallMs: null });
  }
  return [...writeByPath.values()]
    .filter(({ path }) => !isBelow(path, controlDirectory))
    .sort((a, b) => a.revision - b.revision);
}
